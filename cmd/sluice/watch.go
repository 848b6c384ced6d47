package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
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
	cmd.Flags().BoolVarP(&f.on, "watch", "w", false, "show it again and again until interrupted; as JSON, one line each time")
	cmd.Flags().DurationVar(&f.every, "every", 2*time.Second, "how long --watch waits in between")
}

// run prints what show writes again and again, until the context of cmd ends; then it returns nil.
// If show fails, it prints why and tries again. It returns an error only if --every is not positive or the
// output cannot be written.
func (f *watchFlags) run(cmd *cobra.Command, output string, show func(io.Writer) error) error {
	if f.every <= 0 {
		return fmt.Errorf("--every: is %v, must be above 0", f.every)
	}
	out := cmd.OutOrStdout()
	var between string // is written before each page but the first
	if output == "text" {
		between = "\n"
		if isTerminal(out) {
			between = clearScreen
		}
	}
	tick := time.NewTicker(f.every)
	defer tick.Stop()
	for first := true; ; first = false {
		var page bytes.Buffer // written at once, so that a terminal does not flicker
		if !first {
			page.WriteString(between)
		}
		err := showPage(&page, output, show)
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

// showPage has show write to page. JSON takes a single line there.
func showPage(page *bytes.Buffer, output string, show func(io.Writer) error) error {
	if output != "json" {
		return show(page)
	}
	var indented bytes.Buffer
	if err := show(&indented); err != nil {
		return err
	}
	if err := json.Compact(page, indented.Bytes()); err != nil {
		return err
	}
	return page.WriteByte('\n')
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
