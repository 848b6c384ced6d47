// Command sluice runs a rate limiter node, the gateway or a demo, and has the commands with which
// operators inspect and manage them.
package main

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/admincmd"
	"github.com/overten/sluice/cmd/sluice/internal/callcmd"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/policycmd"
	"github.com/overten/sluice/cmd/sluice/internal/restorecmd"
	"github.com/overten/sluice/cmd/sluice/internal/servecmd"
	"github.com/overten/sluice/internal/process/slack"
)

// main runs the command line, and exits with its code after the logs of libraries were written. For a node it
// first lets the process restart itself, which keeps the name by which it was started: see slack.Take.
func main() {
	root := newRoot()
	if filepath.Base(os.Args[0]) == servecmd.RatelimitName {
		root = servecmd.NewRatelimit(programVersion())
	}
	if cmd, _, err := root.Find(os.Args[1:]); err == nil && (cmd.Name() == "serve" || cmd.Name() == servecmd.RatelimitName) {
		_ = slack.Take() // restarts this program with coarser timers; after an error the node only takes more CPU time
		servecmd.SampleFewerAllocations()
	}
	finish := servecmd.BufferLibraryLogs()
	ignored := signal.Ignored(os.Interrupt) // as in a script's background
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	ctx, stop := signal.NotifyContext(context.WithValue(context.Background(), cli.OwnProcess{}, true), os.Interrupt, syscall.SIGTERM)
	code := cli.Run(ctx, root, os.Args[1:])
	stop()
	signal.Stop(interrupts)
	finish()
	if len(interrupts) > 0 && code != 0 {
		if !ignored {
			dieByInterrupt()
		}
		code = cli.ExitInterrupted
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
	root.AddCommand(servecmd.NewServe(version), servecmd.NewGateway(version), servecmd.NewDemo(version), servecmd.NewReload())
	root.AddCommand(callcmd.NewCheck(), callcmd.NewAcquire(), callcmd.NewRelease())
	root.AddCommand(admincmd.NewStatus(), admincmd.NewReady(), admincmd.NewTop(), admincmd.NewInspect(), admincmd.NewLeases())
	root.AddCommand(admincmd.NewReset(), admincmd.NewForget(), admincmd.NewAdmit(), admincmd.NewUsage(), restorecmd.New())
	root.AddCommand(policycmd.New(), newVersion())
	root.SetVersionTemplate("{{.Version}}\n")
	return cli.PrepareRoot(root)
}
