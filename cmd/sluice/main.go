// Command sluice is a rate limiter service, and what goes with it: a gateway, a demo and
// tools for people.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/server/slack"
)

// Exit codes. Scripts can distinguish a denial from a failure.
const (
	exitDenied      = 1
	exitFailed      = 2
	exitInterrupted = 128 + int(syscall.SIGINT)
)

// exitError is the error of a command that ends the program with this exit code. The command has already printed
// what there is to say, so run prints nothing.
type exitError int

func (e exitError) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// main runs the command line, and exits with its code after the logs of libraries were written. For a node it
// first lets the process restart itself, which keeps the name by which it was started: see slack.Take.
func main() {
	root := newRoot()
	if filepath.Base(os.Args[0]) == ratelimitName {
		root = newRatelimit(programVersion())
	}
	if cmd, _, err := root.Find(os.Args[1:]); err == nil && (cmd.Name() == "serve" || cmd.Name() == ratelimitName) {
		_ = slack.Take() // restarts this program with coarser timers; after an error the node only takes more CPU time
		sampleFewerAllocations()
	}
	finish := bufferLibraryLogs()
	ignored := signal.Ignored(os.Interrupt) // as in a script's background
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	ctx, stop := signal.NotifyContext(context.WithValue(context.Background(), ownProcess{}, true), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, root, os.Args[1:])
	stop()
	signal.Stop(interrupts)
	finish()
	if len(interrupts) > 0 && code != 0 {
		if !ignored {
			dieByInterrupt()
		}
		code = exitInterrupted
	}
	os.Exit(code)
}

// dieByInterrupt ends this process by SIGINT. A shell takes any exit code as a sign that the program has dealt with
// Ctrl-C, and goes on with its loop or script. dieByInterrupt returns where the signal cannot end the process: on
// Windows, and as the first process of a container.
func dieByInterrupt() {
	self, err := os.FindProcess(os.Getpid())
	if err == nil && self.Pid != 1 && self.Signal(os.Interrupt) == nil {
		<-time.After(time.Second) // another thread may get the signal
	}
}

// run executes root with args, the command line without the program's name, and returns the exit code: 0, that of an exitError,
// or exitFailed for any other error. It prints only these other errors. It blocks until the command has ended. Commands get ctx,
// and stop when it ends.
func run(ctx context.Context, root *cobra.Command, args []string) int {
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(context.WithValue(ctx, commandLine{}, args))
	var code exitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &code):
		return int(code)
	}
	fmt.Fprintln(root.ErrOrStderr(), "sluice:", errorText(cmd, explainFlag(cmd, err)))
	return exitFailed
}

// newRoot returns the command `sluice` with all subcommands.
func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "sluice",
		Short: "An exact, distributed rate limiter",
		Long: `Sluice is a distributed rate limiter for APIs. It enforces rate limits, quotas and concurrency
limits for each API key. Counts are exact, except after certain failures: see docs/cluster.md.

You can set each flag with an environment variable, such as SLUICE_MAX_KEYS for --max-keys. A flag
on the command line takes precedence. Sluice ignores spaces and quotes around a variable's value.
Separate the entries of a list with commas or line breaks. A duration needs a unit, as in 500ms, 10s
or 1h30m. To turn off a flag that is true by default, write it like --envoy-authz=false.

An empty variable counts as not set, with two exceptions. An empty SLUICE_HTTP or SLUICE_ADMIN
turns that port off. An empty list of allowed names, such as SLUICE_GRPC_ALLOW, is an error.`,
		Example: `  sluice demo                                     # try a node, a gateway and a sample API
  sluice serve                                    # run a node on loopback
  sluice check --key sk_live_abc --tier pro       # check whether a request is allowed
  sluice acquire --key sk_live_abc -- ./job       # run a job within the concurrency limit
  sluice status                                   # show the health of the cluster
  sluice top                                      # show the keys that are denied most`,
		Version: currentVersion().String(),
	}
	version := programVersion()
	root.AddCommand(newServe(version), newGateway(version), newDemo(version), newReload())
	root.AddCommand(newCheck(), newAcquire(), newRelease())
	root.AddCommand(newStatus(), newTop(), newInspect(), newLeases())
	root.AddCommand(newReset(), newForget(), newUsage())
	root.AddCommand(newPolicy(), newVersion())
	root.SetVersionTemplate("{{.Version}}\n")
	return prepareRoot(root)
}

// prepareRoot makes root and the subcommands that it already has read their flags from the
// environment too, and leave the printing of errors to Run. It returns root.
func prepareRoot(root *cobra.Command) *cobra.Command {
	root.SilenceUsage, root.SilenceErrors = true, true
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		warnOfRepeatedSubjects(cmd.Flags(), cmd.ErrOrStderr())
		return completeFlags(cmd.Flags())
	}
	root.InitDefaultHelpCmd()
	if help, _, err := root.Find([]string{"help"}); err == nil {
		help.Args = func(_ *cobra.Command, topic []string) error { // cobra itself would repeat an API key
			_, _, err := root.Find(topic)
			return err
		}
	}
	readValuesAlike(root)
	return root
}
