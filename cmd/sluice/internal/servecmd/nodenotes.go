package servecmd

import (
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/internal/logging/logwriter"
)

// warnInStatus logs a warning about the node's settings, and keeps it for sluice status. The status has
// only the message, without attrs.
func (f *serveFlags) warnInStatus(log *slog.Logger, message string, attrs ...any) {
	log.Warn(message, attrs...)
	f.warnings = append(f.warnings, message)
}

// notes returns the server.Config.Notes of the node that cmd runs. Call it after the last warnInStatus.
func (f *serveFlags) notes(cmd *cobra.Command) func() []diagnosis.Message {
	settings := diagnosis.ConfigWarning.Messages(f.warnings)
	if unknown := cli.UnknownVariables(cmd.Root(), os.Environ()); len(unknown) > 0 {
		settings = append(settings, diagnosis.ConfigWarning.Message(unknownVariablesWarning+" ("+strings.Join(unknown, ", ")+")"))
	}
	output, _ := cmd.ErrOrStderr().(*logwriter.Writer)
	return func() []diagnosis.Message {
		if output == nil || time.Since(output.LastLoss()) >= diagnosis.RecentFor {
			return settings
		}
		return append(slices.Clip(settings), diagnosis.LogDropped.Message(
			"log lines are being dropped, because the log output is blocked or fails. Check the program that reads the log, and its disk"))
	}
}
