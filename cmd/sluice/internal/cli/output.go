package cli

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// OutputFlag is the flag --output.
type OutputFlag struct {
	Format  string
	OneLine bool // JSON is not indented
}

// Add defines the flag on cmd.
func (o *OutputFlag) Add(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&o.Format, "output", "o", "text", "output format: text or json")
}

// Check returns an error that names the flag if its value is wrong.
func (o *OutputFlag) Check() error { return OneOf("output", o.Format, "text", "json") }

// IsJSON reports whether the user has asked for JSON.
func (o *OutputFlag) IsJSON() bool { return o.Format == "json" }

// Print writes a command's answer to w: value as JSON if the format is json, else what text writes; only then is text called.
// text writes to memory, so it has no errors to handle. w gets all in one write, whose error print returns.
func (o *OutputFlag) Print(w io.Writer, value any, text func(io.Writer)) error {
	if o.IsJSON() {
		e := json.NewEncoder(w)
		if !o.OneLine {
			e.SetIndent("", "  ")
		}
		return e.Encode(value)
	}
	page := NewScreen(w)
	text(page)
	_, err := page.WriteTo(w)
	return err
}

// PrintLine is print for an answer whose text is one line, without its line break.
func (o *OutputFlag) PrintLine(w io.Writer, value any, line string) error {
	return o.Print(w, value, func(w io.Writer) { fmt.Fprintln(w, line) })
}
