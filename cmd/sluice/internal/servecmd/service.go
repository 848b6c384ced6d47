package servecmd

import (
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/grpclog"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/internal/logging/logwriter"
	"github.com/overten/sluice/server/admin/health"
)

// logFlags are the flags that say how a long-running command logs.
type logFlags struct {
	level  string
	format string
}

// add defines the flags on cmd.
func (f *logFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.level, "log-level", "info", "lowest level that is logged: debug, info, warn or error")
	cmd.Flags().StringVar(&f.format, "log-format", "text", "log format: text or json")
}

// writePeriod makes a log for people show a duration as a policy file has it.
func writePeriod(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindDuration {
		return slog.String(a.Key, health.Wait(a.Value.Duration()))
	}
	return a
}

// logger returns a logger that writes to w, or an error that names the flag with an invalid value.
func (f *logFlags) logger(w io.Writer) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(f.level)); err != nil {
		return nil, fmt.Errorf("--log-level: %q is not one of debug, info, warn, error", f.level)
	}
	if err := cli.OneOf("log-format", f.format, "text", "json"); err != nil {
		return nil, err
	}
	if f.format == "json" {
		return slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level})), nil
	}
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: writePeriod})), nil
}

// reportLost logs to w how many lines were lost. It does nothing if the flags are invalid.
func (f *logFlags) reportLost(w io.Writer, lost int) {
	if log, err := f.logger(w); err == nil {
		log.Warn("log lines were dropped, because the log output was blocked or failed", "lines", lost)
	}
}

const unknownVariablesWarning = "these environment variables match no flag and are ignored: see --help for the flags"

// runService calls serve, the work of a long-running command, with a logger as logs describes it, and blocks until serve returns.
// It prints an error of serve or of logs, and returns an cli.ExitError for it. It replaces the outputs of cmd by buffers, so that a
// slow or broken output does not stop the command, and at the end waits up to 5 seconds for each. SIGHUP no longer ends the
// process: serve gets it from hangups, once for several that arrive together. If the context of cmd has cli.OwnProcess, core dumps
// are turned off for good, as memory has API keys.
func runService(cmd *cobra.Command, logs *logFlags, serve func(log *slog.Logger, hangups <-chan os.Signal) error) error {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // for good: a late one must not kill the process while it exits in order
	defer cli.IgnoreBrokenOutput()()
	stdout := logwriter.New(cmd.OutOrStdout(), nil)
	defer stdout.Close()
	stderr := logwriter.New(cmd.ErrOrStderr(), logs.reportLost)
	defer stderr.Close()
	cmd.SetOut(stdout)
	cmd.SetErr(stderr)
	log, err := logs.logger(stderr)
	if err == nil {
		if unknown := cli.UnknownVariables(cmd.Root(), os.Environ()); len(unknown) > 0 {
			log.Warn(unknownVariablesWarning, "variables", unknown)
		}
		cli.WarnOfRepeated(cmd.Flags(), log)
		if cmd.Context().Value(cli.OwnProcess{}) != nil {
			if err := disableCoreDumps(); err != nil {
				log.Warn("cannot turn off core dumps, which may contain API keys: turn them off in the operating system", "error", err.Error())
			}
		}
		err = serve(log, hangups)
	}
	if err != nil {
		fmt.Fprintln(stderr, "sluice:", cli.ErrorText(cmd, err))
		return cli.ExitError(cli.ExitFailed)
	}
	return nil
}

// BufferLibraryLogs sends what libraries log to the standard error through a buffer, so that a slow reader does not
// block them: gRPC logs while it serves calls. That holds for the whole process, so call it once, before gRPC is used. Call
// finish before the process exits: it writes the rest of the buffer, for at most 5 seconds.
func BufferLibraryLogs() (finish func()) {
	w := logwriter.New(os.Stderr, nil)
	log.SetOutput(w)
	if os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL") == "" {
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, w))
	}
	return w.Close
}
