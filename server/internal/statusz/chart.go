package statusz

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/admin/health"
)

// The plot area of a chart, in SVG units.
const (
	chartLeft, chartRight = 44.0, 476.0
	chartTop, chartFoot   = 10.0, 150.0
)

// A chart shows rates over the last minutes as stacked areas, one for each outcome.
type chart struct {
	Label string // describes the chart to screen readers
	Areas []area
	Lines []grid
	Times []grid
	Marks []mark // tooltips
}

// An area is the rate of one outcome.
type area struct {
	Name, Color, Path string
	Now               string // rate of the last interval
}

// A grid is a line across the plot area, and its label.
type grid struct {
	At    float64
	Label string
}

// A mark is a tooltip with the rates of one interval. It covers the interval's part of the plot area.
type mark struct {
	X, Width float64
	Title    string
}

// drawChart returns the stacked chart of the intervals all, the oldest first, which may be none. It shows the outcomes first to
// last, both included: these are values of limiter.Reason, where 0 stands for allowed requests. It leaves out those that never
// occurred; if none did, the chart has one empty area. The caller sets Label.
func drawChart(all []interval, first, last int) chart {
	top := 0.0
	var occurred []int
	for reason := first; reason <= last; reason++ {
		for i := range all {
			if all[i].rate[reason] > 0 {
				occurred = append(occurred, reason)
				break
			}
		}
	}
	for i := range all {
		sum := 0.0
		for _, reason := range occurred {
			sum += all[i].rate[reason]
		}
		top = max(top, sum)
	}
	top = roundUp(top)
	c := chart{Times: times()}
	for i := range 3 {
		share := float64(i) / 2
		c.Lines = append(c.Lines, grid{chartFoot - share*(chartFoot-chartTop), rate(top * share)})
	}
	if len(occurred) == 0 {
		name := "allowed"
		if first > 0 {
			name = "denied"
		}
		c.Areas = []area{{Name: name, Color: fmt.Sprintf("r%d", first), Now: "0"}}
	}
	foot := make([]float64, len(all)) // sum of the areas drawn so far, by interval
	for _, reason := range occurred {
		a := area{Name: reasonWords(reason), Color: fmt.Sprintf("r%d", reason), Path: areaPath(all, foot, reason, top), Now: "0"}
		if len(all) > 0 {
			a.Now = rate(all[len(all)-1].rate[reason])
		}
		c.Areas = append(c.Areas, a)
	}
	for i := range all {
		c.Marks = append(c.Marks, markOf(&all[i], occurred))
	}
	return c
}

// areaPath returns the outline of the area of one outcome as an SVG path. Each interval has one height, its average rate.
// foot is where the area begins in each interval; areaPath adds the area's own height to it. top is the rate at the upper
// edge of the chart. It must be above 0, and foot as long as all. reason is the outcome, a limiter.Reason. Without intervals the
// path is "".
func areaPath(all []interval, foot []float64, reason int, top float64) string {
	var over, under strings.Builder
	y := func(rate float64) float64 { return chartFoot - rate/top*(chartFoot-chartTop) }
	for i := range all {
		command := "L"
		if i == 0 {
			command = "M"
		}
		fmt.Fprintf(&over, "%s%.1f %.1fH%.1f", command, timeX(all[i].from), y(foot[i]+all[i].rate[reason]), timeX(all[i].to))
	}
	for i := len(all) - 1; i >= 0; i-- {
		fmt.Fprintf(&under, "L%.1f %.1fH%.1f", timeX(all[i].to), y(foot[i]), timeX(all[i].from))
		foot[i] += all[i].rate[reason]
	}
	if len(all) == 0 {
		return ""
	}
	return over.String() + under.String() + "Z"
}

// markOf returns the tooltip of an interval, with the rates of the outcomes in reasons.
func markOf(i *interval, reasons []int) mark {
	m := mark{X: timeX(i.from), Title: fmt.Sprintf("%s to %s ago", health.Brief(i.from), health.Brief(i.to))}
	m.Width = max(0, timeX(i.to)-m.X)
	for _, reason := range reasons {
		m.Title += fmt.Sprintf("\n%s %s/s", reasonWords(reason), rate(i.rate[reason]))
	}
	return m
}

// timeX returns the horizontal position of a time, given how long ago it was. Times before the chart's span are at its left
// edge.
func timeX(ago time.Duration) float64 {
	share := 1 - float64(ago)/float64(Span)
	return chartLeft + (chartRight-chartLeft)*min(max(share, 0), 1)
}

// times returns the three lines of a chart's time axis: Span ago, half of that ago, and now.
func times() (all []grid) {
	for _, ago := range []time.Duration{Span, Span / 2, 0} {
		label := "now"
		if ago > 0 {
			label = fmt.Sprintf("%d min ago", ago/time.Minute)
		}
		all = append(all, grid{timeX(ago), label})
	}
	return all
}

// roundUp returns the smallest number not below v that is 1, 2, 4, 6 or 8 times a power of ten, and at least 1.
func roundUp(v float64) float64 {
	if v <= 1 {
		return 1
	}
	unit := math.Pow(10, math.Floor(math.Log10(v)))
	for _, n := range []float64{1, 2, 4, 6, 8} {
		if v <= n*unit {
			return n * unit
		}
	}
	return 10 * unit
}

// rate formats a number per second with two or three digits, such as 12.5 or 1.25M.
func rate(v float64) string {
	switch {
	case v >= 999_500: // which three digits round to a million
		return fmt.Sprintf("%.3gM", max(1, v/1e6))
	case v >= 1e4:
		return fmt.Sprintf("%.3gk", v/1e3)
	case v >= 100 || v == math.Trunc(v):
		return fmt.Sprintf("%.0f", v)
	}
	if v < 1 {
		return fmt.Sprintf("%.2g", v)
	}
	return fmt.Sprintf("%.1f", v)
}

// reasonWords returns the name of an outcome with spaces, such as "rate limited".
func reasonWords(reason int) string {
	return health.Reason(limiter.Reason(reason).String())
}
