// Package markdown writes the parts that the reports of benchmarks share.
package markdown

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/stat"
)

// Heading writes the beginning of a report: the command line, and where and when it was measured.
func Heading(ctx context.Context, w io.Writer, command string) {
	commit, _ := process.Output(exec.CommandContext(ctx, "git", "describe", "--always", "--dirty")) // empty without git
	cpuinfo, _ := os.ReadFile("/proc/cpuinfo")
	model := regexp.MustCompile(`model name.*`).FindString(string(cpuinfo))
	_, model, _ = strings.Cut(model, ": ")
	fmt.Fprintf(w, "# %s\n\n%s, %d processors, %s, commit %s, %s.\n", command,
		cmp.Or(model, runtime.GOARCH), runtime.NumCPU(), runtime.Version(), cmp.Or(commit, "unknown"), time.Now().UTC().Format(time.DateOnly))
	fmt.Fprintln(w, "Medians over the turns, with the extremes in brackets. Figures of different runs are not comparable.")
}

// Table writes a table in Markdown, whose first row is the heading. It writes nothing if there is no other row.
func Table(w io.Writer, rows [][]string) {
	if len(rows) < 2 {
		return
	}
	fmt.Fprintf(w, "\n| %s |\n|%s\n", strings.Join(rows[0], " | "), strings.Repeat("---|", len(rows[0])))
	for _, row := range rows[1:] {
		fmt.Fprintf(w, "| %s |\n", strings.Join(row, " | "))
	}
}

// Spread returns the median of sorted values as text, with the extremes if there are several.
func Spread(values []float64) string {
	if len(values) == 1 {
		return Number(values[0])
	}
	return fmt.Sprintf("%s (%s to %s)", Number(stat.Median(values)), Number(values[0]), Number(values[len(values)-1]))
}

// Number returns v with three significant digits, or as a whole number from 100 on.
func Number(v float64) string {
	if math.Abs(v) >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}
