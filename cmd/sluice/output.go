package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

const outputUsage = "output format: text or json"

// outputFlag is the flag --output.
type outputFlag struct {
	format  string
	oneLine bool // JSON is not indented
}

// add defines the flag on cmd.
func (o *outputFlag) add(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&o.format, "output", "o", "text", outputUsage)
}

// check returns an error that names the flag if its value is wrong.
func (o *outputFlag) check() error { return oneOf("output", o.format, "text", "json") }

func (o *outputFlag) isJSON() bool { return o.format == "json" }

// print writes a command's answer to w: value as JSON if the format is json, else what text writes; only then is text called.
// text writes to memory, so it has no errors to handle. w gets all in one write, whose error print returns.
func (o *outputFlag) print(w io.Writer, value any, text func(io.Writer)) error {
	if o.isJSON() {
		e := json.NewEncoder(w)
		if !o.oneLine {
			e.SetIndent("", "  ")
		}
		return e.Encode(value)
	}
	var page bytes.Buffer
	text(&page)
	_, err := page.WriteTo(w)
	return err
}

// printLine is print for an answer whose text is one line, without its line break.
func (o *outputFlag) printLine(w io.Writer, value any, line string) error {
	return o.print(w, value, func(w io.Writer) { fmt.Fprintln(w, line) })
}
