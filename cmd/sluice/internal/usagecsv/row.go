package usagecsv

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// readRow adds a row, even if it has problems. Its count is left for readCounts.
func (p *parser) readRow(cells []string, line int) {
	if !p.fitsHeader(cells) {
		p.fail(line, "", fmt.Sprintf("has more cells than the header: remove thousands separators, and put quotes around a cell that contains %q", p.separator))
		return
	}
	cell := func(column string) string { return p.header.cell(cells, column) }
	for _, column := range columns {
		if !utf8.ValidString(cell(column)) {
			p.fail(line, column, notUTF8)
			return
		}
	}
	check := func(column string, err error) {
		if err != nil {
			p.fail(line, column, err.Error())
		}
	}
	row := Row{Line: line, Organization: cell(Organization), Key: cell(Key), Hash: cell(Hash)}
	check(checkSubject(&row, p.header.subjectColumn()))
	row.Tier = cmp.Or(cell(Tier), p.defaults.Tier)
	if len(row.Tier) > limiter.MaxTierName {
		check(Tier, errors.New("is too long: write the name of a tier in the policy"))
	}
	if row.Meter = cmp.Or(strings.ToLower(cell(Meter)), p.defaults.Meter); row.Meter != "" && row.Meter != contract.Requests && contract.CheckMeterName(row.Meter) != nil {
		check(Meter, errors.New("is not the name of a meter: write a name such as tokens, or requests"))
	}
	var err error
	row.Calendar, err = ParsePeriod(cmp.Or(cell(Period), p.defaults.Calendar))
	check(Period, err)
	if row.RenewsOn = p.defaults.RenewsOn; cell(RenewsOn) != "" {
		row.RenewsOn, err = parseDay(cell(RenewsOn))
		check(RenewsOn, err)
	}
	p.Rows, p.counts = append(p.Rows, row), append(p.counts, cell(Used))
}

// cell returns the cell of a row in a known column, or "" if the header or the row lacks it.
func (h *header) cell(cells []string, column string) string {
	if number := h.numbers[column]; number > 0 && number <= len(cells) {
		return cells[number-1]
	}
	return ""
}

// fitsHeader reports whether every value of a row is below its column's name. Empty cells at the end
// are fine, unless they may have been pushed there by a count such as 42,000 without quotes.
func (p *parser) fitsHeader(cells []string) bool {
	h := &p.header
	if len(cells) > h.named && filled(cells[h.named:]) > 0 {
		return false
	}
	next := h.numbers[Used]
	mayBeSplit := len(cells) > len(h.cells) && p.separator == ',' && next > 0 && len(cells[next]) == 3 && isDigits(cells[next])
	return !mayBeSplit
}

// ParsePeriod returns "calendar_month" for "month", "calendar_day" for "day", and "" for "".
func ParsePeriod(text string) (string, error) {
	switch columnName(text) {
	case "month", "monthly", "calendar_month":
		return limiter.FormatPeriod(limiter.CalendarMonth), nil
	case "day", "daily", "calendar_day":
		return limiter.FormatPeriod(limiter.CalendarDay), nil
	}
	if text == "" {
		return "", nil
	}
	return "", errors.New("must be month or day: only the current month or day can be set")
}

var (
	dayNumber = regexp.MustCompile(`^0*(\d{1,2})(?:[.,]0+)?$`)
	// date also matches the number of days that a spreadsheet stores for a date.
	date = regexp.MustCompile(`^\d{1,4}[-/.] ?\w|^\pL{3,9}\.? \d|^\d{1,2} \pL{3}|^[3-5]\d{4}$`)
)

func parseDay(text string) (uint32, error) {
	if m := dayNumber.FindStringSubmatch(text); m != nil {
		if day, _ := strconv.Atoi(m[1]); day >= 1 && day <= 31 {
			return uint32(day), nil
		}
	} else if date.MatchString(text) {
		return 0, errors.New("looks like a date: write only the day of the month, from 1 to 31")
	}
	return 0, errors.New(shown(text) + "is not a day of the month: write a number from 1 to 31")
}
