package clitest

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// WantAll requires that text has all parts, however its lines are wrapped and aligned.
func WantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

// Patience is the --timeout of commands that a node is expected to answer.
var Patience = testwait.Deadline.String()

// Root returns the command `sluice` with only the given subcommands.
func Root(commands ...*cobra.Command) *cobra.Command {
	root := &cobra.Command{Use: "sluice"}
	root.AddCommand(commands...)
	return cli.PrepareRoot(root)
}

// Run runs a command line in this process and returns its exit code and output. The default
// of --timeout is Patience, because the machine may be busy.
func Run(ctx context.Context, root *cobra.Command, stdin string, args []string) (code int, stdout, stderr string) {
	var out, errOut bytes.Buffer
	for _, cmd := range root.Commands() {
		if timeout := cmd.Flags().Lookup("timeout"); timeout != nil {
			_ = timeout.Value.Set(Patience)
		}
	}
	root.SetIn(strings.NewReader(stdin))
	root.SetOut(&out)
	root.SetErr(&errOut)
	code = cli.Run(ctx, root, args)
	return code, out.String(), errOut.String()
}

// Fits requires that text fits a terminal of 100 columns.
func Fits(t *testing.T, text string) {
	t.Helper()
	for line := range strings.Lines(text) {
		if n := utf8.RuneCountInString(strings.TrimRight(line, "\n")); n > 100 {
			t.Errorf("a line has %d columns: %s", n, line)
		}
	}
}
