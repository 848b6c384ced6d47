package cli

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/overten/sluice/internal/editdistance"
)

var (
	// plainWords matches what an error may repeat of an unknown flag or command. Anything else may be an API key.
	plainWords = regexp.MustCompile(`^[a-zA-Z][a-z]{0,11}(-[a-z]{1,12}){0,3}$|^sha256$`)
	// apiKey matches the API keys that can be told from a file's name or an address.
	apiKey         = regexp.MustCompile(`\bsk(_live_|_test_|-)[\w-]+`)
	unknownCommand = regexp.MustCompile(`^unknown command "(.*)" for`)
)

// mayRepeat reports whether an error may repeat a word of the command line.
func mayRepeat(word string) bool { return plainWords.MatchString(word) && !apiKey.MatchString(word) }

// withoutKeys returns text with each API key masked, as "sk_live_…", that is among the values and arguments of flags. It knows
// only keys that begin with sk_live_, sk_test_ or sk-.
func withoutKeys(flags *pflag.FlagSet, text string) string {
	typed := slices.Clone(flags.Args())
	flags.Visit(func(f *pflag.Flag) { typed = append(typed, f.Value.String()) })
	for _, m := range apiKey.FindAllStringSubmatch(strings.Join(typed, " "), -1) {
		text = strings.ReplaceAll(text, m[0], "sk"+m[1]+"…")
	}
	return text
}

// commandLine is the key of a context value with the arguments as they were typed, which cobra does not keep.
type commandLine struct{}

// ExplainFlag returns an error that says what to write, if err is about a flag or a command that does not exist, or about the
// type of a value. Otherwise it returns err. err must not be nil, and cmd must have a context, as it has once it is executed.
func ExplainFlag(cmd *cobra.Command, err error) error {
	args, _ := cmd.Context().Value(commandLine{}).([]string)
	if m := unknownCommand.FindStringSubmatch(err.Error()); m != nil && !mayRepeat(m[1]) {
		return fmt.Errorf("unknown command (not shown, because it may be an API key): see %s --help", cmd.Root().Name())
	}
	typed := mistypedFlag(cmd.Flags(), args, err)
	if typed == "" {
		return explainValue(err)
	}
	typed, _, _ = strings.Cut(typed, "=")
	name := strings.TrimLeft(typed, "-")
	plain := strings.ToLower(strings.ReplaceAll(name, "_", "-"))
	isFlag := cmd.Flags().Lookup(plain) != nil
	switch {
	case isFlag && name == plain:
		return fmt.Errorf("wrong dashes in %s: use --%s", typed, name)
	case isFlag || mayRepeat(name):
		return fmt.Errorf("unknown flag: %s: %s", typed, adviceForFlag(cmd, plain))
	}
	return fmt.Errorf("unknown flag (not shown, because it may contain an API key): %s", adviceForFlag(cmd, plain))
}

// mistypedFlag returns the unknown or malformed flag that caused err, with its dashes and perhaps with "=value", or "" if there
// is none. args is the command line as it was typed. The result may hold an API key: do not print it unchecked.
func mistypedFlag(flags *pflag.FlagSet, args []string, err error) string {
	var (
		unknown *pflag.NotExistError
		syntax  *pflag.InvalidSyntaxError
	)
	switch {
	case errors.As(err, &syntax):
		return syntax.GetSpecifiedFlag()
	case errors.As(err, &unknown):
		rest := unknown.GetSpecifiedShortnames() // "ttp" of -http, as there is a -h
		for _, arg := range args {
			if rest != "" && strings.HasPrefix(arg, "-") && !strings.HasPrefix(arg, "--") && strings.HasSuffix(arg, rest) {
				return arg
			}
		}
		return "--" + unknown.GetSpecifiedName()
	}
	if o := flags.Lookup("output"); o != nil { // -output is read as -o utput
		arg := "-o" + o.Value.String()
		if name, _, _ := strings.Cut(arg[1:], "="); flags.Lookup(name) != nil && slices.Contains(args, arg) {
			return arg
		}
	}
	return ""
}

// adviceForFlag returns what to write in place of a flag that cmd lacks, as "did you mean --hash?", and never "". name is that
// flag in lower case, with dashes between its words but none before. The advice has no separator before it.
func adviceForFlag(cmd *cobra.Command, name string) string {
	flags := cmd.Flags()
	if flags.Lookup(name) != nil {
		return "did you mean --" + name + "?"
	}
	if (name == "policy" || name == "limiter") && flags.Lookup("config") != nil {
		return fmt.Sprintf("set the field %[1]s in the --config file", name)
	}
	if name == "version" {
		return "use sluice --version"
	}
	if (name == "json" || name == "format") && flags.Lookup("output") != nil {
		return "use -o json"
	}
	if slices.Contains(strings.Fields("id identity sha sha256"), name) && flags.Lookup("hash") != nil {
		return "did you mean --hash?"
	}
	if f := flags.Lookup("limit"); slices.Contains(strings.Fields("n count max number"), name) && f != nil && f.Value.Type() == "uint32" {
		return "did you mean --limit?" // of rows, not of a key
	}
	if found := addressFlags(flags, name); len(found) > 0 {
		return "this command has " + strings.Join(found, ", and ")
	}
	var advice []string
	owners := commandsWithFlag(cmd.Root(), name)
	if len(owners) > 0 {
		advice = append(advice, "this flag belongs to sluice "+strings.Join(owners, ", "))
	}
	if similar := similarFlags(flags, name, len(owners) == 0); len(similar) > 0 {
		return strings.Join(append(advice, "did you mean --"+strings.Join(similar, " or --")+"?"), "; ")
	}
	return strings.Join(append(advice, "see "+cmd.CommandPath()+" --help"), "; ")
}

// addressFlags returns a text for each flag with a main address of the command, as "--addr, by default 127.0.0.1:7070". It
// returns nil unless name, an unknown flag without dashes, is a word for an address, such as port or host.
func addressFlags(flags *pflag.FlagSet, name string) (found []string) {
	if !slices.Contains(strings.Fields("p port host bind listen addr address url server node endpoint admin grpc"), name) {
		return nil
	}
	for _, group := range [][]string{{"listen"}, {"grpc", "http"}, {"addr"}, {"admin"}} {
		for _, name := range group {
			if f := flags.Lookup(name); f != nil {
				found = append(found, fmt.Sprintf("--%s, by default %s", name, f.DefValue))
			}
		}
		if len(found) > 0 {
			break
		}
	}
	return found
}

// commandsWithFlag returns all commands below cmd, at any depth, that have the flag name, which is given without dashes. Each is
// a path without the program's name, as "policy check".
func commandsWithFlag(cmd *cobra.Command, name string) (found []string) {
	for _, below := range cmd.Commands() {
		if below.Flags().Lookup(name) != nil {
			found = append(found, strings.TrimPrefix(below.CommandPath(), cmd.Root().Name()+" "))
		}
		found = append(found, commandsWithFlag(below, name)...)
	}
	return found
}

// similarFlags returns the names of the flags that the unknown flag name most likely means, or nil. No name has dashes before it.
// misspelled says that no other command has the flag: names that begin with it, or differ by one or two letters, then win over
// those that share its words, as request-cost and cost do. Otherwise those that share words win, and two letters are too many.
func similarFlags(flags *pflag.FlagSet, name string, misspelled bool) (sharing []string) {
	var oneTypo, twoTypos []string // a missing end counts as one typo
	flags.VisitAll(func(f *pflag.Flag) {
		if a, b := "-"+f.Name+"-", "-"+name+"-"; strings.Contains(a, b) || strings.Contains(b, a) || name == "config" && f.Name == "policy" {
			sharing = append(sharing, f.Name)
		}
		typos := editdistance.Between(name, f.Name)
		switch {
		case name != "" && strings.HasPrefix(f.Name, name):
			oneTypo = append(oneTypo, f.Name)
		case typos >= len(name): // else each short flag would be near each letter
		case typos == 1:
			oneTypo = append(oneTypo, f.Name)
		case typos == 2:
			twoTypos = append(twoTypos, f.Name)
		}
	})
	switch {
	case len(oneTypo) > 0 && (misspelled || len(sharing) == 0):
		return oneTypo
	case len(twoTypos) > 0 && misspelled:
		return twoTypos
	}
	return sharing
}
