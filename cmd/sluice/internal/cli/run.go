package cli

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"syscall"

	"github.com/spf13/cobra"
)

// Exit codes. Scripts can distinguish a denial from a failure.
const (
	ExitDenied      = 1
	ExitFailed      = 2
	ExitInterrupted = 128 + int(syscall.SIGINT)
)

// ExitError is the error of a command that ends the program with this exit code. The command has already printed
// what there is to say, so run prints nothing.
type ExitError int

func (e ExitError) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// Run executes root with args, the command line without the program's name, and returns the exit code: 0, that of an ExitError,
// or ExitFailed for any other error. It prints only these other errors. It blocks until the command has ended. Commands get ctx,
// and stop when it ends.
func Run(ctx context.Context, root *cobra.Command, args []string) int {
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(context.WithValue(ctx, commandLine{}, args))
	var code ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &code):
		return int(code)
	}
	fmt.Fprintln(root.ErrOrStderr(), "sluice:", ErrorText(cmd, ExplainFlag(cmd, err)))
	return ExitFailed
}

// PrepareRoot makes root and the subcommands that it already has read their flags from the
// environment too, and leave the printing of errors to Run. It returns root.
func PrepareRoot(root *cobra.Command) *cobra.Command {
	root.SilenceUsage, root.SilenceErrors = true, true
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		WarnOfRepeatedSubjects(cmd.Flags(), cmd.ErrOrStderr())
		return CompleteFlags(cmd.Flags())
	}
	root.SetUsageFunc(Usage())
	root.InitDefaultHelpCmd()
	if help, _, err := root.Find([]string{"help"}); err == nil {
		help.Args = func(_ *cobra.Command, topic []string) error { // cobra itself would repeat an API key
			_, _, err := root.Find(topic)
			return err
		}
	}
	ReadValuesAlike(root)
	return root
}

var (
	flagName   = regexp.MustCompile(`--[a-z][a-z-]*[a-z]`)
	flagOrigin = regexp.MustCompile(`(?m)^(--.*) \(\S+ sets --[a-z-]+\)$`) // as WithOrigin writes it
	pathOrigin = regexp.MustCompile(`(?m) \((\S+) sets --[a-z-]+\)$`)      // the same, after a line that names no flag
)

// ErrorText returns the text to print for err, an error of cmd: with the variables that set wrong flags, and with typed API keys
// masked. The command ratelimit takes no flags, so for it each flag is replaced by its variable. err must not be nil.
func ErrorText(cmd *cobra.Command, err error) string {
	text := WithOrigin(cmd.Flags(), err)
	if !cmd.DisableFlagParsing {
		return text
	}
	text = pathOrigin.ReplaceAllString(flagOrigin.ReplaceAllString(text, "$1"), " (set by $1)")
	return flagName.ReplaceAllStringFunc(text, func(name string) string {
		f := cmd.Flags().Lookup(name[2:])
		switch {
		case f == nil:
			return name
		case len(f.Annotations[SetByVariable]) > 0:
			return f.Annotations[SetByVariable][0]
		}
		return Variable(f)
	})
}
