package yamlfile

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
)

const day = 24 * time.Hour

// durationUnits has the length of each unit, by its names in lower case.
var durationUnits = func() map[string]time.Duration {
	units := make(map[string]time.Duration)
	for length, names := range map[time.Duration]string{
		time.Millisecond: "ms msec msecs millis millisecond milliseconds",
		time.Second:      "s sec secs second seconds",
		time.Minute:      "m min mins minute minutes",
		time.Hour:        "h hr hrs hour hours hourly",
		day:              "d day days daily",
		7 * day:          "w wk wks week weeks weekly",
	} {
		for name := range strings.FieldsSeq(names) {
			units[name] = length
		}
	}
	return units
}()

// ParseDuration reads a duration as people write it, such as 1m, 30 seconds or 1d.
func ParseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	number, unit, rest := cutQuantity(text)
	switch {
	case rest != "" || len(number) > maxShownDigits:
	case unit == "" && number != "":
		return 0, fmt.Errorf("must be a duration with a unit, such as %[1]sms, %[1]ss or %[1]sm", number)
	case unit == "M":
		return 0, fmt.Errorf("is ambiguous: write %sm for minutes, or a number of days, such as 30d", cmp.Or(number, "1"))
	case strings.HasPrefix(strings.ToLower(unit), "mo"):
		return 0, errors.New("is ambiguous, because months differ in length: write a number of days, such as 30d")
	case number == "":
		return sumTerms("1" + unit)
	}
	return sumTerms(text)
}

// sumTerms parses one or more numbers with units, from the longest unit to the shortest.
func sumTerms(text string) (sum time.Duration, err error) {
	for previous := time.Duration(math.MaxInt64); ; {
		number, unit, rest := cutQuantity(text)
		length, known := durationUnits[strings.ToLower(unit)]
		if !known || length >= previous {
			return 0, errSyntax
		}
		amount, err := parseAmount(number, unit)
		if err != nil {
			return 0, err
		}
		n, _ := scale(amount, int64(length))
		if n >= math.MaxInt64-int64(sum) {
			return 0, errSyntax
		}
		if sum += time.Duration(n); rest == "" {
			return sum, nil
		}
		text, previous = rest, length
	}
}

// Duration reads a length of time, such as 500ms, 1h30m, 7d, 15 minutes or hour. The caller checks its range.
func (d *Decoder) Duration(f Field) (time.Duration, bool) {
	if !f.Given() {
		return 0, false
	}
	length, err := ParseDuration(normalize(f.Value.Value))
	if errors.Is(err, errSyntax) {
		d.Report(f, "must be a duration with a unit, such as 1m, 500ms or 1d")
	} else if err != nil {
		d.Report(f, "%v", err)
	}
	return length, err == nil
}
