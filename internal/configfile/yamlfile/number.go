package yamlfile

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

const (
	// maxQuantityLength is the length of the longest number, size or duration that is parsed.
	maxQuantityLength = 100
	// maxShownDigits is the length of the longest number that a problem repeats. A longer one may be an API key.
	maxShownDigits = 12
)

// errSyntax means that a value doesn't resemble what its field takes. Each reader replaces it with examples.
var errSyntax = errors.New("invalid syntax")

var (
	// quantity splits a value into a number, which may be empty, a unit, and the rest.
	quantity = regexp.MustCompile(`^([0-9](?:[0-9_,.' ]*[0-9])?(?:[eE]\+?[0-9]{1,2})?)? ?([A-Za-zµ]*) ?(.*)$`)

	decimal = regexp.MustCompile(`^[0-9]+(?:[.,][0-9]+)?(?:[eE]\+?[0-9]+)?$`)
	// inGroups matches digits in groups of three, or in the Indian way, as in 1,00,000.
	inGroups = regexp.MustCompile(`^[1-9][0-9]{0,2}(?:(?:[_' ][0-9]{3})+|(?:,[0-9]{2,3})*,[0-9]{3}|(?:\.[0-9]{3}){2,})$`)
	// groupOrFraction matches what is a thousand in some countries, and one in others.
	groupOrFraction = regexp.MustCompile(`^([1-9][0-9]{0,2})[.,]([0-9]{3})$`)

	// typographic replaces the characters that word processors and web pages put into numbers.
	typographic = strings.NewReplacer("\u00a0", " ", "\u202f", " ", "\u2009", " ", "’", "'")
	separators  = strings.NewReplacer("_", "", ",", "", ".", "", " ", "", "'", "")
)

// normalize returns a value with single, plain spaces. It is "" if the value is too long for a quantity.
func normalize(value string) string {
	if len(value) > maxQuantityLength {
		return ""
	}
	return strings.Join(strings.Fields(typographic.Replace(value)), " ")
}

// cutQuantity splits "1.5 hours 10 min" into "1.5", "hours" and "10 min".
func cutQuantity(text string) (number, unit, rest string) {
	m := quantity.FindStringSubmatch(text)
	return m[1], m[2], m[3]
}

// parseAmount returns the exact value of a number that is followed by unit, which may be "".
func parseAmount(number, unit string) (*big.Rat, error) {
	// A number without a unit is whole, so nobody means a fraction by 1,000. YAML does by 1.000.
	if m := groupOrFraction.FindStringSubmatch(number); m != nil && (unit != "" || strings.Contains(number, ".")) {
		fraction := strings.TrimSuffix(m[1]+"."+strings.TrimRight(m[2], "0"), ".")
		switch {
		case unit == "" && fraction != m[1]:
			return nil, fmt.Errorf("is a fraction to YAML: write %s", m[1]+m[2])
		case fraction == m[1]+"."+m[2]:
			fraction += "0"
		}
		return nil, fmt.Errorf("is ambiguous: write %s or %s", m[1]+m[2]+unit, fraction+unit)
	}
	switch {
	case inGroups.MatchString(number):
		number = separators.Replace(number)
	case !decimal.MatchString(number):
		return nil, errSyntax
	}
	amount, _ := new(big.Rat).SetString(strings.Replace(number, ",", ".", 1))
	return amount, nil
}

// scale returns amount times factor, rounded down, or math.MaxInt64 if that is less.
func scale(amount *big.Rat, factor int64) (n int64, exact bool) {
	product := new(big.Rat).Mul(amount, big.NewRat(factor, 1))
	whole := new(big.Int).Quo(product.Num(), product.Denom())
	if !whole.IsInt64() {
		return math.MaxInt64, product.IsInt()
	}
	return whole.Int64(), product.IsInt()
}

// multipliers are the words that may follow a whole number, in lower case.
var multipliers = map[string]int64{"": 1, "k": 1e3, "thousand": 1e3, "m": 1e6, "million": 1e6, "billion": 1e9}

// parseInteger returns math.MaxInt64 for a number that is even larger.
func parseInteger(text string) (int64, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, nil
	}
	text, negative := strings.CutPrefix(strings.TrimPrefix(text, "+"), "-")
	number, unit, rest := cutQuantity(text)
	factor, known := multipliers[strings.ToLower(unit)]
	if !known || rest != "" {
		return 0, errSyntax
	}
	amount, err := parseAmount(number, unit)
	if err != nil {
		return 0, err
	}
	n, exact := scale(amount, factor)
	switch {
	case !exact || unit == "m" && len(number) > maxShownDigits:
		return 0, errSyntax
	case unit == "m":
		return 0, fmt.Errorf("is ambiguous, because m means minutes: for millions, write %sM", number)
	case negative:
		return -n, nil
	}
	return n, nil
}

// Integer reads a whole number from lo to hi, such as 1000, 1_000_000, 10k or 2 million. Leading zeros
// are ignored.
func (d *Decoder) Integer(f Field, lo, hi int64) (int64, bool) {
	if !f.Given() {
		return 0, false
	}
	if f.Value.Kind != yaml.ScalarNode || f.Value.Tag != "!!int" && f.Value.Tag != "!!float" && f.Value.Tag != "!!str" {
		d.ReportType(f, "a whole number")
		return 0, false
	}
	switch n, err := parseInteger(normalize(f.Value.Value)); {
	case errors.Is(err, errSyntax):
		d.Report(f, "must be a whole number from %d to %d", lo, hi)
	case err != nil:
		d.Report(f, "%v", err)
	case lo <= n && n <= hi:
		return n, true
	case len(fmt.Sprint(n)) > maxShownDigits:
		d.Report(f, "is out of range: must be from %d to %d", lo, hi)
	default:
		d.Report(f, "must be from %d to %d, is %d", lo, hi, n)
	}
	return 0, false
}
