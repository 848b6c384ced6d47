package usagecsv

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/overten/sluice/limiter"
)

// The two ways to write numbers. Each matches the whole part and the fraction.
var (
	decimalPoint = regexp.MustCompile(`^\+?(\d+|[1-9]\d{0,2}(?:[,` + neutralMarks + `]\d{3})+|[1-9]\d?(?:,\d\d)+,\d{3})(?:\.(\d+))?$`)
	decimalComma = regexp.MustCompile(`^\+?(\d+|[1-9]\d{0,2}(?:[.` + neutralMarks + `]\d{3})+)(?:,(\d+))?$`)
)

// neutralMarks are the thousands separators that are never a decimal point.
const neutralMarks = ` '’_\x{a0}\x{2009}\x{202f}`

// readCounts sets the field Used of all rows.
func (p *parser) readCounts() {
	thousands := p.thousandsSeparator()
	for i, text := range p.counts {
		row := &p.Rows[i]
		var err error
		switch {
		case text != "":
			row.Used, err = parseCount(text, thousands)
		case p.defaults.Used != nil:
			row.Used, p.tookDefaultUsed = *p.defaults.Used, true
		default:
			err = errors.New("is empty: write 0 if nothing was used, or remove the row")
		}
		if err != nil {
			p.fail(row.Line, Used, err.Error())
		}
	}
}

// thousandsSeparator returns "," or "." if the file shows which of the two separates thousands, and
// otherwise "". A count such as 42,000 or 42.000 doesn't show that by itself.
func (p *parser) thousandsSeparator() string {
	var needsPoint, needsComma, hasDot bool
	for _, text := range p.counts {
		if !isDigits(text) {
			point, comma := decimalPoint.MatchString(text), decimalComma.MatchString(text)
			needsPoint, needsComma = needsPoint || point && !comma, needsComma || comma && !point
			hasDot = hasDot || strings.Contains(text, ".")
		}
	}
	switch {
	case needsPoint && !needsComma:
		return ","
	case needsComma && !needsPoint:
		return "."
	case !needsComma && !hasDot && p.separator == ',':
		return "," // where the comma is the decimal point, spreadsheets separate cells with semicolons
	}
	return ""
}

// parseCount returns the whole number in text. thousands is the result of thousandsSeparator.
func parseCount(text, thousands string) (uint32, error) {
	if isDigits(text) {
		return inRange(text)
	}
	var whole, fraction string
	switch point, comma := decimalPoint.FindStringSubmatch(text), decimalComma.FindStringSubmatch(text); {
	case point != nil && comma != nil && point[1] != comma[1]:
		if thousands == "" || !strings.Contains(text, thousands) {
			return 0, errors.New(shown(text) + "is ambiguous, because the mark may be a decimal point or a thousands separator: write the count with digits only")
		}
		whole = text
	case point != nil:
		whole, fraction = point[1], point[2]
	case comma != nil:
		whole, fraction = comma[1], comma[2]
	}
	switch {
	case scientific.MatchString(text):
		return 0, errors.New(shown(text) + "is in scientific notation, so it may have lost digits: format the column as a number, and save the file again")
	case whole == "" && strings.HasPrefix(text, "-"):
		return 0, errors.New(shown(text) + "is negative: write the total that was used, not a difference")
	case whole == "":
		return 0, errors.New(shown(text) + "is not a number: write the count with digits only, such as 42000")
	case strings.Trim(fraction, "0") != "":
		return 0, errors.New(shown(text) + "is not a whole number: round it")
	}
	return inRange(notDigit.ReplaceAllString(whole, ""))
}

var notDigit = regexp.MustCompile(`\D`)

func inRange(digits string) (uint32, error) {
	n, err := strconv.ParseUint(digits, 10, 32)
	if err != nil || n > limiter.MaxLimit {
		return 0, fmt.Errorf("%sis too large: a count can be at most %d", shown(digits), limiter.MaxLimit)
	}
	return uint32(n), nil
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

var shortNumber = regexp.MustCompile(`^[-+\d.,E ]{1,12}$`)

// shown returns text in quotes and followed by a space if it is a short number. Anything else may be
// an API key, so the result is "".
func shown(text string) string {
	if !shortNumber.MatchString(text) {
		return ""
	}
	return strconv.Quote(text) + " "
}
