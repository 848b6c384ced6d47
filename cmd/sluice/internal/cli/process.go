package cli

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

// EndOnHangup makes SIGHUP end the context of cmd, so that the job ends with its terminal and does not run on without
// its slot. It does nothing if SIGHUP is ignored, as under nohup. The caller must call stop, which ends the context
// too.
func EndOnHangup(cmd *cobra.Command) (stop func()) {
	if signal.Ignored(syscall.SIGHUP) {
		return func() {} // as by nohup
	}
	return EndOn(cmd, syscall.SIGHUP)
}

// EndOn makes s end the context of cmd. The caller must call stop, which ends the context too.
func EndOn(cmd *cobra.Command, s os.Signal) (stop func()) {
	ctx, stop := signal.NotifyContext(cmd.Context(), s)
	cmd.SetContext(ctx)
	return stop
}

// OwnProcess is the key of a context value that says: the command line is all that this process runs.
type OwnProcess struct{}

// IgnoreBrokenOutput keeps this process alive when it writes to an output whose reader has gone, or to a file that
// may not grow. The write returns an error instead. Commands that this process starts keep the default, unlike with
// signal.Ignore. The returned function restores the default here too.
func IgnoreBrokenOutput() (stop func()) {
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, outputSignals...)
	return func() { signal.Stop(broken) }
}
