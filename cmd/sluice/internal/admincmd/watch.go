package admincmd

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

// clearScreen makes a terminal clear its screen and move the cursor to the top.
const clearScreen = "\x1b[H\x1b[2J"

// watchFlags make a command show its answer again and again.
type watchFlags struct {
	on    bool
	every time.Duration
}

// add defines the flags on cmd.
func (f *watchFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&f.on, "watch", "w", false, "refresh the output until interrupted; with -o json, print one line per refresh")
	cmd.Flags().DurationVar(&f.every, "every", 2*time.Second, "refresh interval of --watch")
}

// run calls show with the standard output, and without --watch returns its error.
//
// With --watch it calls show again and again until the context of cmd ends, and sets output to write JSON in one line. If show
// fails, it prints why and tries again. It then returns an error only if --every is not positive or the output cannot be written.
func (f *watchFlags) run(cmd *cobra.Command, output *cli.OutputFlag, show func(io.Writer) error) error {
	out := cmd.OutOrStdout()
	if !f.on {
		return show(out)
	}
	if f.every <= 0 {
		return fmt.Errorf("--every: is %v, must be above 0", f.every)
	}
	output.OneLine = true
	var between string // is written before each page but the first
	if !output.IsJSON() {
		between = "\n"
		if isTerminal(out) {
			between = clearScreen
		}
	}
	tick := time.NewTicker(f.every)
	defer tick.Stop()
	for first := true; ; first = false {
		page := cli.NewScreen(out) // written at once, so that a terminal does not flicker
		if !first {
			page.WriteString(between)
		}
		err := show(page)
		if cmd.Context().Err() != nil {
			return nil
		}
		if err != nil {
			if _, err := fmt.Fprintln(cmd.ErrOrStderr(), "sluice:", err); err != nil {
				return err // the reader has gone
			}
		} else if _, err := out.Write(page.Bytes()); err != nil {
			return err
		}
		select {
		case <-cmd.Context().Done():
			return nil
		case <-tick.C:
		}
	}
}

// isTerminal reports whether w is a terminal or another character device, such as /dev/null.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
