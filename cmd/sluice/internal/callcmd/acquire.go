package callcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/job"
	"github.com/overten/sluice/internal/logging/logwriter"
	"github.com/overten/sluice/server/admin/health"
)

// acquisition is what the flags of `sluice acquire` say.
type acquisition struct {
	flags      cli.NodeFlags
	tier       cli.TierFlags
	req        client.AcquireRequest
	cost       costValue
	reserve    costValue
	meters     meterUnits
	killOnLoss bool
}

// NewAcquire returns the command `sluice acquire`.
func NewAcquire() *cobra.Command {
	a := new(acquisition)
	a.cost.meters, a.reserve.meters = &a.meters, &a.meters
	cmd := &cobra.Command{
		Use:   "acquire --key KEY [flags] [-- COMMAND [ARG...]]",
		Short: "Run a command within a key's concurrency limit, or reserve units for it",
		Long: `Acquire runs a command as one run of a key. A run is an in-flight request or job that counts
against the key's concurrency limit. Acquire takes a lease for the run, renews the lease while
the command is running, and then releases it. The command gets the lease ID in SLUICE_LEASE_ID.

Use --reserve when you only know the cost afterwards. Acquire then reserves that many units
instead of starting a run. The command reports its real cost with sluice release --cost. If the
command reports nothing, the whole reservation stays counted. For a meter, reserve units with
--meter and report them with sluice release --meter.

Without a command, acquire prints the lease ID and exits. The lease lasts until you release it or
--ttl has passed.

If the key already has a run with the name in --run, acquire doesn't start the command, and exits
with an error. Without a command, it prints a warning and the ID of that run's lease. Releasing
that lease ends the other run, so check the field joined of -o json first.

The exit code is that of the command. It is 1 if the run is denied, and 2 on an error.

On SIGTERM, SIGINT, SIGQUIT or SIGHUP, acquire sends SIGTERM to the command, and SIGKILL 10 seconds
later. Under nohup, SIGHUP is ignored. After a SIGINT, acquire releases the lease and then dies
from SIGINT, unless the command exited with 0. The command shares the process group of acquire, so
a signal to that group (from timeout, for example) reaches both programs.

On Linux, the command's child processes get the same signals, and the lease lasts until the last
child has exited. That includes background processes, but not daemons that start their own session
(setsid). On other systems, acquire tracks only the command itself.`,
		Example: `  sluice acquire --key sk_live_abc --tier pro -- ./job --fast
  sluice acquire --key sk_live_abc --run nightly --request-cost 1 -- make report
  sluice acquire --key sk_live_abc --limit 60/1m --runs 2 -- ./job
  sluice acquire --key sk_live_abc --reserve 2000 -- \
    sh -c './ask > tokens; sluice release --cost "$(cat tokens)"'
  sluice acquire --key sk_live_abc --reserve 1 --meter tokens=2000 -- \
    sh -c 'sluice release --meter tokens="$(./ask)"'
  lease=$(sluice acquire --key sk_live_abc --ttl 10m) &&
    { ./job; sluice release --lease-id "$lease"; }`,
		RunE: a.run,
	}
	a.flags.AddForGateways(cmd)
	a.tier.Add(cmd)
	f := cmd.Flags()
	f.StringVar(&a.req.Key, "key", "", "API key to count the run against (required)")
	f.Uint32Var(&a.tier.Runs, "runs", 0, "`number` of concurrent runs that the key may have (only with --limit)")
	f.StringVar(&a.req.RunID, "run", "", "name of the run, unique within its key (default random)")
	f.StringVar(&a.req.TaskID, "task", "", "ID of the task that the run belongs to, shown by sluice leases")
	f.DurationVar(&a.req.TTL, "ttl", client.DefaultTTL, "how long the lease lasts without renewal, from 1s to 10m")
	f.Var(&a.cost, "request-cost", "also count this many `units` against the key's rate limits (default none)")
	f.Var(&a.reserve, "reserve", "reserve this many `units` instead of starting a run; use the command's highest possible cost")
	a.meters.addFlag(cmd, "units to reserve on a meter")
	f.BoolVar(&a.killOnLoss, "kill-on-loss", false, "stop the command if its lease is lost (by default, only print a warning)")
	f.SetInterspersed(false)
	return cmd
}

// run calls complete, acquires a lease, runs the command in args until it ends, and then releases the lease. If args is empty it
// prints the lease's id, and neither renews nor releases the lease. The error is an cli.ExitError after a denial, which run prints,
// and after a command that failed.
func (a *acquisition) run(cmd *cobra.Command, args []string) error {
	if err := cmp.Or(a.complete(cmd), cli.CheckKeyFlag(a.req.Key)); err != nil {
		return err
	}
	var granted atomic.Bool
	c, err := a.flags.NewClient(cmd.Context(), mutedLog{slog.Default().Handler(), &granted})
	if err != nil {
		return err
	}
	defer c.Close()
	defer cli.EndOnHangup(cmd)()
	defer cli.EndOn(cmd, syscall.SIGQUIT)()
	defer cli.IgnoreBrokenOutput()() // else a closed output would end this program, and the job would lose its slot
	messages := logwriter.New(cmd.ErrOrStderr(), nil)
	defer messages.Close()
	a.req.NoJoin = len(args) > 0 // a script without a command may repeat the call to get the lease's ID
	g, err := c.Acquire(cmd.Context(), a.req)
	if err != nil {
		return a.explain(err)
	}
	if !g.Granted {
		// The text goes to the standard error, as the standard output belongs to the command.
		err := a.flags.Output.Print(cmd.OutOrStdout(), grantOf(g), func(io.Writer) { printDenial(cmd.ErrOrStderr(), g, a.req.WithoutSlot) })
		return cmp.Or(err, exitUnless(g.Granted))
	}
	if len(args) == 0 { // the lease is left to whoever releases it
		if err := g.Lease.Detach(cmd.Context()); err != nil {
			return a.flags.ExplainClient(err)
		}
		if g.Joined {
			fmt.Fprintf(messages, "sluice: the run %q is already in progress, so this is its lease and not a new one\n", a.req.RunID)
		}
		return a.flags.Output.PrintLine(cmd.OutOrStdout(), grantOf(g), g.Lease.ID())
	}
	granted.Store(true)
	defer func() {
		if err := g.Lease.Release(cmd.Context()); err != nil {
			fmt.Fprintln(messages, "sluice: the lease was not released, so it stays active until it expires:", err)
		}
	}()
	return hold(cmd, messages, g.Lease, args, a.killOnLoss)
}

// explain returns the error of the call to Acquire in terms of the command line.
func (a *acquisition) explain(err error) error {
	if a.req.NoJoin && errors.Is(err, client.ErrRunning) {
		return fmt.Errorf("--run: the run %q is already in progress, so the command was not started", a.req.RunID)
	}
	err = a.tier.Rename(cli.ExplainTier(a.req.Tier, a.flags.ExplainClient(err)))
	if e := cli.InvalidField(err, "request_cost"); e != nil && a.req.WithoutSlot {
		e.Flag = "--reserve"
	}
	return err
}

// complete sets the tier, run id, meters and cost of a.req from the parsed flags of cmd. Without --run the id is random. An error
// names the flag that is wrong.
func (a *acquisition) complete(cmd *cobra.Command) (err error) {
	if a.req.Tier, err = a.tier.Text(); err != nil {
		return err
	}
	if a.req.RunID == "" {
		a.req.RunID = "run_" + rand.Text()
	}
	a.req.Meters = client.MetersOf(a.meters)
	if cmd.Flags().Changed("request-cost") {
		a.req.RequestCost = &a.cost.units
	}
	if !cmd.Flags().Changed("reserve") {
		return nil
	}
	if a.reserve.units == 0 && len(a.meters) == 0 {
		return errors.New("--reserve: is 0, must be 1 or more: use the command's highest possible cost")
	}
	if a.req.RequestCost != nil {
		return errors.New("--reserve: can't be combined with --request-cost: remove one of the two flags")
	}
	a.req.RequestCost, a.req.WithoutSlot = &a.reserve.units, true
	return nil
}

// mutedLog is a log handler that drops all records until begun is true. Until then each error is returned and printed,
// and a log line would repeat it.
type mutedLog struct {
	slog.Handler
	begun *atomic.Bool
}

func (l mutedLog) Enabled(ctx context.Context, level slog.Level) bool {
	return l.begun.Load() && l.Handler.Enabled(ctx, level)
}

// Handle drops the client's warning about the run, which says that its lease is lost: hold reports that.
func (l mutedLog) Handle(ctx context.Context, r slog.Record) error {
	for attr := range r.Attrs {
		if attr.Key == "run_id" && r.Level == slog.LevelWarn {
			return nil
		}
	}
	return l.Handler.Handle(ctx, r)
}

// hold runs the command in args, and returns when all of its job has ended: nil after success, else an cli.ExitError with the
// command's exit code, or the error that kept the command from running. The job gets SIGTERM if the context of cmd ends, and with
// killOnLoss also if the lease is lost. hold reports a lost lease on messages. It does not release the lease. args must not be
// empty. A job that outlasts SIGTERM by job.KillDelay gets SIGKILL. hold blocks meanwhile. The command gets the streams of cmd, and
// the lease's id in SLUICE_LEASE_ID.
func hold(cmd *cobra.Command, messages io.Writer, lease *client.Lease, args []string, killOnLoss bool) error {
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	if err := ctx.Err(); err != nil {
		return err
	}
	program := exec.Command(args[0], args[1:]...)
	program.Stdin, program.Stdout, program.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	program.Env = append(os.Environ(), cli.LeaseVariable+"="+lease.ID())
	j, err := job.Start(program, ctx.Value(cli.OwnProcess{}) != nil)
	if err != nil {
		return err
	}
	done := make(chan struct{})
	go func() {
		select {
		case <-done:
		case <-lease.Lost():
			fmt.Fprintln(messages, "sluice: the lease is lost, so this run no longer counts against the concurrency limit:", lease.Err())
			if killOnLoss {
				cancel()
			}
		}
	}()
	err = j.Wait(ctx, job.KillDelay, messages)
	close(done)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return cli.ExitError(exitCode(exit))
	}
	return err
}

// exitCode returns the exit code that a shell would report: for a command that a signal ended, 128 and the signal's
// number.
func exitCode(exit *exec.ExitError) int {
	if s, ok := exit.Sys().(syscall.WaitStatus); ok && s.Signaled() {
		return 128 + int(s.Signal())
	}
	return exit.ExitCode()
}

// GrantJSON is a run as `acquire -o json` prints it: one that was denied, or that has no command.
type GrantJSON struct {
	Granted      bool          `json:"granted"`
	Joined       bool          `json:"joined,omitempty"` // the lease is that of a run that was already in progress
	LeaseID      string        `json:"lease_id,omitempty"`
	InUse        uint32        `json:"in_use"`
	Limit        uint32        `json:"limit"`
	RetryAfterMS int64         `json:"retry_after_ms,omitempty"`
	Reason       string        `json:"reason,omitempty"`
	Subject      string        `json:"subject,omitempty"` // as in DecisionJSON
	Exactness    string        `json:"exactness"`
	Decision     *DecisionJSON `json:"decision,omitempty"`
	dryRunJSON
}

// grantOf returns g as -o json prints it. It has a Decision only if the limiter decided about units.
func grantOf(g client.Grant) GrantJSON {
	out := GrantJSON{
		Granted: g.Granted, LeaseID: g.Lease.ID(), InUse: g.InUse, Limit: g.Limit, RetryAfterMS: g.RetryAfter.Milliseconds(), Exactness: g.Exactness.String(),
		Joined: g.Joined, dryRunJSON: dryRunOf(g.WouldDeny),
	}
	if !g.Granted {
		out.Reason, out.Subject = g.Reason.String(), subjectName(g.Subject)
	}
	if g.Decision.Decided() {
		d := toJSON(g.Decision, time.Now())
		out.Decision = &d
	}
	return out
}

// printDenial writes to w as text why g was denied. withoutSlot says that it is about a reservation, not a run.
func printDenial(w io.Writer, g client.Grant, withoutSlot bool) {
	fmt.Fprintln(w, verdict(false, g.Reason)+deniedBy(g.Decision)+causeText(g.Subject))
	switch {
	case g.Reason == client.LookupPending:
		printLookupPending(w, g.RetryAfter)
		return
	case withoutSlot && g.Decision.Limit == 0:
	case withoutSlot:
		fmt.Fprintf(w, "%d of %d units left\n", g.Decision.Remaining, g.Decision.Limit)
	case g.Reason == client.ConcurrencyLimited && g.Limit == 0:
		fmt.Fprintln(w, "0 of 0 runs in use: the key's plan allows no runs. If you pass --limit, pass --runs too. To reserve units without a run, use --reserve")
	case g.Limit == 0: // runs are unlimited, or the key has no tier
	default:
		fmt.Fprintf(w, "%d of %d runs in use\n", g.InUse, g.Limit)
	}
	for _, name := range meterNames(g.Decision) {
		fmt.Fprintf(w, "%s left: %s\n", name, meterText(g.Decision.Meters[name]))
	}
	if g.RetryAfter > 0 {
		fmt.Fprintf(w, "retry after %v\n", health.Wait(g.RetryAfter))
	}
}
