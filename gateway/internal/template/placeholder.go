package template

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// A Name is the last word of a placeholder.
type Name string

// The facts, which stand alone.
const (
	Tier     Name = "tier"
	RenewsOn Name = "renews_on"
	Date     Name = "date"
	Time     Name = "time"
	Usage    Name = "usage"
)

// The counts, which describe a window.
const (
	Limit     Name = "limit"
	Used      Name = "used"
	Remaining Name = "remaining"
	Reset     Name = "reset"
)

// IsCount reports whether n describes a window.
func (n Name) IsCount() bool { return n == Limit || n == Used || n == Remaining || n == Reset }

// A Placeholder stands for a fact or a count.
type Placeholder struct {
	Name Name

	// These select the windows that a count may describe. All are optional, but the first and the last
	// need a Meter.
	Also   string        // the tier of a route's also entry
	Meter  string        // or contract.Requests
	Window time.Duration // as in limiter.Window

	// For messages.
	Source string // as it is written
	Line   int    // within its text, from 0
}

const placeholderForms = "write ${tier}, ${renews_on}, ${date}, ${time}, ${usage}, or a count such as ${remaining}, " +
	"${credits.used} or ${requests.1m.limit}. For a literal ${, write $${"

// parsePlaceholder reads what is between ${ and }.
func parsePlaceholder(text string) (Placeholder, error) {
	words := strings.Split(text, ".")
	p := Placeholder{Name: Name(words[len(words)-1]), Source: "${" + text + "}"}
	selector := words[:len(words)-1]
	isFact := slices.Contains([]Name{Tier, RenewsOn, Date, Time, Usage}, p.Name)
	switch {
	case strings.ContainsAny(text, " \t\r\n"):
		return p, errors.New("remove the spaces from it")
	case isFact && len(selector) > 0:
		return p, fmt.Errorf("%s belongs to no meter or window: write ${%[1]s}", p.Name)
	case !isFact && !p.Name.IsCount() && len(selector) > 0:
		return p, errors.New("it must end with limit, used, remaining or reset")
	case !isFact && !p.Name.IsCount():
		return p, errors.New(placeholderForms)
	case len(selector) == 0:
		return p, nil
	}
	return p, p.parseSelector(selector)
}

// parseSelector reads the words in front of a count.
func (p *Placeholder) parseSelector(words []string) (err error) {
	if tier, ok := strings.CutPrefix(words[0], "also:"); ok {
		if p.Also, words = tier, words[1:]; tier == "" || len(words) == 0 {
			return fmt.Errorf("also: needs a tier and a meter, as in ${also:per-item.requests.%s}", p.Name)
		}
	}
	p.Meter = words[0]
	if err := CheckMeter(p.Meter); err != nil {
		if _, notWindow := ParseWindow(p.Meter); notWindow == nil {
			return fmt.Errorf("put a meter in front of the window, as in ${requests.%s.%s}", p.Meter, p.Name)
		}
		return err
	}
	if len(words) > 2 {
		return errors.New("it has too many dots: write a window without one, such as 1500ms")
	}
	if len(words) == 2 {
		if p.Window, err = ParseWindow(words[1]); err != nil {
			return fmt.Errorf("its window %w", err)
		}
	}
	return nil
}

// CheckMeter returns an error unless name is contract.Requests or could be a meter's.
func CheckMeter(name string) error {
	if name == contract.Requests {
		return nil
	}
	return contract.CheckMeterName(name)
}

// ParseWindow reads a window's per as a policy has it, and returns it as in limiter.Window.
func ParseWindow(text string) (time.Duration, error) {
	for _, calendar := range []time.Duration{limiter.CalendarDay, limiter.CalendarMonth} {
		if text == limiter.FormatPeriod(calendar) {
			return calendar, nil
		}
	}
	per, err := yamlfile.ParseDuration(text)
	if err != nil || per <= 0 || !strings.ContainsAny(text, "0123456789") { // "day" could mean calendar_day
		return 0, errors.New("must be the per of a window in the policy, such as 1m, 1d, calendar_day or calendar_month")
	}
	return per, nil
}
