package cli

import (
	"encoding/csv"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// CompleteFlags sets each flag that is not on the command line from its SLUICE_… variable. The error names each
// variable with an invalid value, each list that was given without an entry, and each flag that must not be repeated.
// Call it after the command line is parsed. The valid variables are applied also after an error.
func CompleteFlags(flags *pflag.FlagSet) error {
	var errs []error
	flags.VisitAll(func(f *pflag.Flag) {
		errs = append(errs, fromEnvironment(flags, f), checkList(f), checkRepeated(f))
	})
	return errors.Join(errs...)
}

// fromEnvironment sets f from its environment variable. f must belong to flags. It does nothing if f is on the command line or if
// there is no such variable. An empty variable sets only flags for which emptyCounts is true. Afterwards f.Changed is true, as
// for a typed flag: only the annotation SetByVariable tells them apart. An error names the variable, whose value is invalid.
func fromEnvironment(flags *pflag.FlagSet, f *pflag.Flag) error {
	name := Variable(f)
	value, ok := os.LookupEnv(name)
	if _, isList := f.Value.(*listValue); !isList { // a list has its own rules for blanks and quotes
		value = Unquoted(value)
	}
	if f.Changed || !ok || f.Name == "help" || value == "" && !emptyCounts(f) {
		return nil
	}
	if err := flags.Set(f.Name, value); err != nil {
		return fmt.Errorf("%s: %w", name, explainValue(err))
	}
	return flags.SetAnnotation(f.Name, SetByVariable, []string{name})
}

// SetByVariable is the annotation of flags that were set from the environment. Its value is the variable's name.
const SetByVariable = "variable"

// WithOrigin returns the text of err for the user, with hints at where wrong values come from. A line that begins with a flag, as
// "--admin: ...", gets the variable that set the flag, or a note that its address is the default. A first line that begins with a
// value from a variable, such as a path, gets that variable. A line that begins with a flag's bare name, as "data dir: ...", gets
// only the dashes. API keys among the values and arguments of flags are masked. err must not be nil.
func WithOrigin(flags *pflag.FlagSet, err error) string {
	lines := strings.Split(err.Error(), "\n")
	for i, line := range lines {
		name, rest, _ := strings.Cut(strings.TrimPrefix(line, "--"), ":")
		f := flags.Lookup(strings.ReplaceAll(name, " ", "-"))
		if f == nil && i == 0 {
			f = withValue(flags, name)
		}
		switch {
		case f == nil:
		case !strings.HasPrefix(line, "--") && f.Value.String() != name:
			lines[i] = "--" + f.Name + ":" + rest
		case len(f.Annotations[SetByVariable]) > 0:
			lines[i] += fmt.Sprintf(" (%s sets --%s)", f.Annotations[SetByVariable][0], f.Name)
		case strings.HasPrefix(rest, " is missing: --"): // the flag that needs it may come from a variable
			needing, _, _ := strings.Cut(strings.TrimPrefix(rest, " is missing: --"), " ")
			if other := flags.Lookup(needing); other != nil && len(other.Annotations[SetByVariable]) > 0 {
				lines[i] += fmt.Sprintf(" (%s sets --%s)", other.Annotations[SetByVariable][0], other.Name)
			}
		case !f.Changed && strings.Contains(f.DefValue, ":") && strings.Contains(line, f.DefValue): // an address
			lines[i] += fmt.Sprintf(" (%s is the default of --%s)", f.DefValue, f.Name)
		}
	}
	return withoutKeys(flags, strings.Join(lines, "\n"))
}

// withValue returns the flag that an environment variable has set to value, or nil if there is none. Of several it returns the
// last in alphabetical order.
func withValue(flags *pflag.FlagSet, value string) (found *pflag.Flag) {
	flags.VisitAll(func(f *pflag.Flag) {
		if len(f.Annotations[SetByVariable]) > 0 && f.Value.String() == value {
			found = f
		}
	})
	return found
}

// Variable returns the name of the environment variable that sets f: SLUICE_MAX_KEYS for --max-keys.
func Variable(f *pflag.Flag) string {
	return "SLUICE_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
}

// Unquoted returns value without the white space around it, and then without one pair of quotes. An .env file may
// have both, and not every program that reads the file removes them.
func Unquoted(value string) string {
	value = strings.TrimSpace(value)
	if n := len(value); n >= 2 && value[0] == value[n-1] && (value[0] == '"' || value[0] == '\'') {
		return value[1 : n-1]
	}
	return value
}

// OnlyFlags is the cobra.PositionalArgs of commands without arguments: it returns an error unless args is empty. The error shows
// an example with flags, or advises quotes. It does not repeat the argument, which may be an API key.
func OnlyFlags(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	for _, name := range []string{"name", "organization", "key"} {
		if cmd.Flags().Changed(name) {
			return ExplainFlag(cmd, fmt.Errorf("%s takes only flags: if the value of --%s has spaces, put it in quotes", cmd.Name(), name))
		}
	}
	for line := range strings.Lines(cmd.Example) {
		if strings.Contains(line, " --") {
			return ExplainFlag(cmd, fmt.Errorf("%s takes only flags, as in: %s", cmd.Name(), strings.TrimSpace(line)))
		}
	}
	return fmt.Errorf("%s takes only flags: see --help", cmd.Name())
}

// OneOf returns an error that names the flag, which is given without dashes, unless its value is among choices.
func OneOf(flag, value string, choices ...string) error {
	if slices.Contains(choices, value) {
		return nil
	}
	return fmt.Errorf("--%s: %q is not one of %s", flag, value, strings.Join(choices, ", "))
}

// maxShownValue is the length up to which an error repeats a wrong number or duration. A longer one may be an API key.
const maxShownValue = 12

// explainValue rewords err, an error of pflag about a flag's value. The result says what the flag expects, such as a whole
// number. It returns err itself if err is not about a flag's value, or if it has no explanation for the flag's type.
func explainValue(err error) error {
	invalid := (*pflag.InvalidValueError)(nil)
	if !errors.As(err, &invalid) {
		return err
	}
	if of, ok := errors.AsType[ValueError](err); ok {
		return fmt.Errorf("--%s: %w", invalid.GetFlag().Name, of)
	}
	want := map[string]string{
		"int": "a whole number, such as 200000", "uint32": "a whole number, such as 5",
		"bool": "true or false", "duration": "a number with its unit, such as 500ms, 10s or 1h30m",
	}[invalid.GetFlag().Value.Type()]
	if want == "" {
		return err
	}
	value := strconv.Quote(invalid.GetValue())
	if len(invalid.GetValue()) > maxShownValue || apiKey.MatchString(value) {
		value = "the value"
	}
	return fmt.Errorf("--%s: %s is not %s", invalid.GetFlag().Name, value, want)
}

// ServiceVariable matches the end of the variables that Kubernetes and Docker set for a service. Those of a service
// whose name begins with "sluice" begin with SLUICE_, and are not meant for this program.
var ServiceVariable = regexp.MustCompile(`_SERVICE_HOST$|_SERVICE_PORT(_[A-Z0-9_]+)?$|_PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?$`)

// UnknownVariables returns, sorted, the names in environ that begin with SLUICE_ and set no flag of root or its
// subcommands. It leaves out the variables of acquire's lease and of services. Entries of environ have the form
// name=value.
func UnknownVariables(root *cobra.Command, environ []string) (unknown []string) {
	known := map[string]bool{LeaseVariable: true}
	var collect func(*cobra.Command)
	collect = func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) { known[Variable(f)] = true })
		for _, below := range cmd.Commands() {
			collect(below)
		}
	}
	collect(root)
	for _, entry := range environ {
		name, _, _ := strings.Cut(entry, "=")
		if strings.HasPrefix(name, "SLUICE_") && !known[name] && !ServiceVariable.MatchString(name) {
			unknown = append(unknown, name)
		}
	}
	slices.Sort(unknown)
	return unknown
}

// emptyCounts reports whether an empty environment variable sets f. It does for --http and --admin, where empty means
// no such port, and for lists, which checkList then refuses (all but --join).
func emptyCounts(f *pflag.Flag) bool {
	_, isList := f.Value.(*listValue)
	return isList || f.Name == "http" || f.Name == "admin"
}

// A numberValue is the value of a flag that takes a whole number. Leading zeros do not count: pflag would read 010 as 8.
type numberValue struct{ pflag.Value }

// leadingZeros matches the zeros with which a number begins, and the digit after them.
var leadingZeros = regexp.MustCompile(`^0[0_]*(\d)`)

func (n numberValue) Set(text string) error {
	return n.Value.Set(leadingZeros.ReplaceAllString(text, "$1"))
}

// A listValue is the value of a flag that takes a list. Entries are separated by commas or line breaks. White space
// around an entry, and empty entries, are dropped. As in CSV, an entry in quotes may contain commas.
type listValue struct {
	pflag.Value
	pflag.SliceValue
	given   bool // Set was called: the list is not the default
	hasText bool // the last text for Set was not empty
}

// ReadValuesAlike replaces the value of each list flag, of root and all its subcommands, by a listValue, and that of each flag for
// a whole number by a numberValue, and for a text by a textValue. It must be called before flags are parsed.
func ReadValuesAlike(root *cobra.Command) {
	root.Flags().VisitAll(func(f *pflag.Flag) {
		if list, ok := f.Value.(pflag.SliceValue); ok && f.Value.Type() == "stringSlice" {
			f.Value, f.DefValue = &listValue{Value: f.Value, SliceValue: list}, strings.Trim(f.DefValue, "[]")
		}
		if f.Value.Type() == "int" || f.Value.Type() == "uint32" {
			f.Value = numberValue{f.Value}
		}
		if _, several := f.Value.(*TextsValue); f.Value.Type() == "string" && !several {
			f.Value = &textValue{Value: f.Value}
		}
	})
	for _, cmd := range root.Commands() {
		ReadValuesAlike(cmd)
	}
}

// Set adds the entries of text to the list. The first call replaces the default. It returns an error, and changes nothing, if
// text is not valid CSV.
func (l *listValue) Set(text string) error {
	r := csv.NewReader(strings.NewReader(text))
	r.FieldsPerRecord, r.TrimLeadingSpace = -1, true
	lines, err := r.ReadAll()
	if err != nil {
		return err
	}
	var parts []string
	if l.given {
		parts = l.GetSlice()
	}
	for _, line := range lines {
		for _, part := range line {
			if part = strings.TrimSpace(part); part != "" {
				parts = append(parts, part)
			}
		}
	}
	l.given, l.hasText = true, text != ""
	return l.Replace(parts)
}

// checkList returns an error if f is a list that was given without an entry. Its user probably wanted to restrict
// access, or to join a cluster, and the default would do neither. Only --join may be an empty text, so that scripts
// can start a first node with it; blanks and commas alone are refused there too.
func checkList(f *pflag.Flag) error {
	list, ok := f.Value.(*listValue)
	if !ok || !list.given || len(list.GetSlice()) > 0 || f.Name == "join" && !list.hasText {
		return nil
	}
	return fmt.Errorf("--%s: the list is empty: add an entry, or remove the setting to use the default", f.Name)
}

// LeaseVariable is the environment variable that has the id of the job's lease.
const LeaseVariable = "SLUICE_LEASE_ID"

// A ValueError says what is wrong with a flag's value, without repeating the value.
type ValueError struct{ Err error }

func (e ValueError) Error() string { return e.Err.Error() }
