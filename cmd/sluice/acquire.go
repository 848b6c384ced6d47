package main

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
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cmd/sluice/internal/logwriter"
	"github.com/overten/sluice/server/admin/health"
)

// leaseVariable is the environment variable that has the id of the job's lease.
const leaseVariable = "SLUICE_LEASE_ID"

// acquisition is what the flags of `sluice acquire` say.
type acquisition struct {
	flags      nodeFlags
	tier       tierFlags
	req        client.AcquireRequest
	cost       costValue
	reserve    costValue
	meters     meterUnits
	killOnLoss bool
}

// newAcquire returns the command `sluice acquire`.
func newAcquire() *cobra.Command {
	a := new(acquisition)
	a.cost.meters, a.reserve.meters = &a.meters, &a.meters
	cmd := &cobra.Command{
		Use:   "acquire --key KEY [flags] [-- COMMAND [ARG...]]",
		Short: "Hold a run's lease, or reserved units, while a command runs",
		Long: `Acquire takes a lease for one run, runs the command, and releases the lease when that ends.
While it runs the lease is renewed; the command finds its id in SLUICE_LEASE_ID.

With --reserve it takes units in place of a run: the most that the command can cost. At its end
the command reports the real cost by sluice release --cost; else all of it stays counted.
--meter also reserves units of a meter, which sluice release --meter settles.

Without a command it prints the lease's id, and leaves the lease to whoever releases it, or
until --ttl has passed.

It exits as the command does, with 1 if the run is denied, or with 2 if nothing was decided.

On SIGTERM, SIGINT, SIGQUIT and SIGHUP (unless under nohup) the command gets SIGTERM, and 10 s
later SIGKILL. After SIGINT acquire releases the lease and dies by that signal, unless the command
ended with 0. The command stays in the process group of acquire: what kills or stops that group,
as timeout does, reaches both.

On Linux, programs that the command starts get these signals too, and the lease stays until
the last of them has ended, also in the background. Daemons, which start a session as setsid does,
do not count. On other systems only the command itself counts.`,
		Example: `  sluice acquire --key sk_live_abc --tier pro -- ./job --fast
  sluice acquire --key sk_live_abc --run nightly --request-cost 1 -- make report
  sluice acquire --key sk_live_abc --limit 60/1m --runs 2 -- ./job
  sluice acquire --key sk_live_abc --reserve 2000 -- sh -c './ask > tokens; sluice release --cost "$(cat tokens)"'
  sluice acquire --key sk_live_abc --reserve 1 --meter tokens=2000 -- sh -c 'sluice release --meter tokens="$(./ask)"'
  lease=$(sluice acquire --key sk_live_abc --ttl 10m) && { ./job; sluice release --lease-id "$lease"; }`,
		RunE: a.run,
	}
	a.flags.addForGateways(cmd)
	a.tier.add(cmd)
	f := cmd.Flags()
	f.StringVar(&a.req.Key, "key", "", "the API key that the run counts for")
	f.Uint32Var(&a.tier.runs, "runs", 0, "with --limit: how many runs the key may have at a time")
	f.StringVar(&a.req.RunID, "run", "", "name of the run, unique within its key (default random)")
	f.StringVar(&a.req.TaskID, "task", "", "task that the run belongs to, for support")
	f.DurationVar(&a.req.TTL, "ttl", client.DefaultTTL, "how long the lease lasts if this program dies, 1s to 10m")
	f.Var(&a.cost, "request-cost", "units of the tier's windows to take in the same step (default none)")
	f.Var(&a.reserve, "reserve", "units to reserve in place of a run: the most that the command can cost")
	a.meters.addFlag(cmd, "units to reserve of a meter")
	f.BoolVar(&a.killOnLoss, "kill-on-loss", false, "end the command if its lease is lost, rather than only say so")
	f.SetInterspersed(false)
	return cmd
}

// run calls complete, acquires a lease, runs the command in args until it ends, and then releases the lease. If args is empty it
// prints the lease's id, and neither renews nor releases the lease. The error is an exitError after a denial, which run prints,
// and after a command that failed.
func (a *acquisition) run(cmd *cobra.Command, args []string) error {
	if err := a.complete(cmd); err != nil {
		return err
	}
	var granted atomic.Bool
	c, err := a.flags.newClient(cmd.Context(), mutedLog{slog.Default().Handler(), &granted})
	if err != nil {
		return err
	}
	defer c.Close()
	defer endOnHangup(cmd)()
	defer endOn(cmd, syscall.SIGQUIT)()
	defer ignoreBrokenOutput()() // else a closed output would end this program, and the job would lose its slot
	messages := logwriter.New(cmd.ErrOrStderr(), nil)
	defer messages.Close()
	g, err := c.Acquire(cmd.Context(), a.req)
	if err != nil {
		err = a.tier.rename(explainTier(a.req.Tier, a.flags.explainClient(err)))
		if e := invalidField(err, "request_cost"); e != nil && a.req.WithoutSlot {
			e.flag = "--reserve"
		}
		return err
	}
	if !g.Granted {
		// The text goes to the standard error, as the standard output belongs to the command.
		err := a.flags.output.print(cmd.OutOrStdout(), grantOf(g), func(io.Writer) { printDenial(cmd.ErrOrStderr(), g, a.req.WithoutSlot) })
		return cmp.Or(err, exitUnless(g.Granted))
	}
	if len(args) == 0 { // the lease is left to whoever releases it
		if err := g.Lease.Detach(cmd.Context()); err != nil {
			return a.flags.explainClient(err)
		}
		return a.flags.output.printLine(cmd.OutOrStdout(), grantOf(g), g.Lease.ID())
	}
	granted.Store(true)
	defer func() {
		if err := g.Lease.Release(cmd.Context()); err != nil {
			fmt.Fprintln(messages, "sluice: the lease was not released, and lasts until it expires:", err)
		}
	}()
	return hold(cmd, messages, g.Lease, args, a.killOnLoss)
}

// complete sets the tier, run id, meters and cost of a.req from the parsed flags of cmd. Without --run the id is random. An error
// names the flag that is wrong.
func (a *acquisition) complete(cmd *cobra.Command) (err error) {
	if a.req.Tier, err = a.tier.text(); err != nil {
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
		return errors.New("--reserve: is 0, must be 1 or more: the most units that the command can cost")
	}
	if a.req.RequestCost != nil {
		return errors.New("--reserve: there is a --request-cost too, which is for runs: leave one out")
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

// endOnHangup makes SIGHUP end the context of cmd, so that the job ends with its terminal and does not run on without
// its slot. It does nothing if SIGHUP is ignored, as under nohup. The caller must call stop, which ends the context
// too.
func endOnHangup(cmd *cobra.Command) (stop func()) {
	if signal.Ignored(syscall.SIGHUP) {
		return func() {} // as by nohup
	}
	return endOn(cmd, syscall.SIGHUP)
}

// endOn makes s end the context of cmd. The caller must call stop, which ends the context too.
func endOn(cmd *cobra.Command, s os.Signal) (stop func()) {
	ctx, stop := signal.NotifyContext(cmd.Context(), s)
	cmd.SetContext(ctx)
	return stop
}

// hold runs the command in args, and returns when all of its job has ended: nil after success, else an exitError with the
// command's exit code, or the error that kept the command from running. The job gets SIGTERM if the context of cmd ends, and with
// killOnLoss also if the lease is lost. hold reports a lost lease on messages. It does not release the lease. args must not be
// empty. A job that outlasts SIGTERM by killDelay gets SIGKILL. hold blocks meanwhile. The command gets the streams of cmd, and
// the lease's id in SLUICE_LEASE_ID.
func hold(cmd *cobra.Command, messages io.Writer, lease *client.Lease, args []string, killOnLoss bool) error {
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	if err := ctx.Err(); err != nil {
		return err
	}
	program := exec.Command(args[0], args[1:]...)
	program.Stdin, program.Stdout, program.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	program.Env = append(os.Environ(), leaseVariable+"="+lease.ID())
	j, err := startJob(program, ctx.Value(ownProcess{}) != nil)
	if err != nil {
		return err
	}
	done := make(chan struct{})
	go func() {
		select {
		case <-done:
		case <-lease.Lost():
			fmt.Fprintln(messages, "sluice: the lease is lost, another run may take its place:", lease.Err())
			if killOnLoss {
				cancel()
			}
		}
	}()
	err = j.wait(ctx, killDelay, messages)
	close(done)
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return exitError(exitCode(exit))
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

// grantJSON is a run as `acquire -o json` prints it: one that was denied, or that has no command.
type grantJSON struct {
	Granted      bool          `json:"granted"`
	LeaseID      string        `json:"lease_id,omitempty"`
	InUse        uint32        `json:"in_use"`
	Limit        uint32        `json:"limit"`
	RetryAfterMS int64         `json:"retry_after_ms,omitempty"`
	Reason       string        `json:"reason,omitempty"`
	Exactness    string        `json:"exactness"`
	Decision     *decisionJSON `json:"decision,omitempty"`
}

// grantOf returns g as -o json prints it. It has a Decision only if the limiter decided about units.
func grantOf(g client.Grant) grantJSON {
	out := grantJSON{
		Granted: g.Granted, LeaseID: g.Lease.ID(), InUse: g.InUse, Limit: g.Limit, RetryAfterMS: g.RetryAfter.Milliseconds(), Exactness: g.Exactness.String(),
	}
	if !g.Granted {
		out.Reason = g.Reason.String()
	}
	if g.Decision.Decided() {
		d := toJSON(g.Decision, time.Now())
		out.Decision = &d
	}
	return out
}

// printDenial writes to w as text why g was denied. withoutSlot says that it is about a reservation, not a run.
func printDenial(w io.Writer, g client.Grant, withoutSlot bool) {
	fmt.Fprintln(w, verdict(false, g.Reason)+deniedBy(g.Decision))
	switch {
	case g.Reason == client.LookupPending:
		printLookupPending(w, g.RetryAfter)
		return
	case withoutSlot:
		fmt.Fprintf(w, "%d of %d units left\n", g.Decision.Remaining, g.Decision.Limit)
	case g.Reason == client.ConcurrencyLimited && g.Limit == 0:
		fmt.Fprintln(w, "0 of 0 runs in use: the key's limits allow none. Beside --limit say how many by --runs, or take units alone by --reserve")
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
