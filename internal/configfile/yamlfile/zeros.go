package yamlfile

import (
	"fmt"
	"regexp"
)

// padded matches a whole number with leading zeros. A longer one may be an API key, which errors
// must not repeat.
var padded = regexp.MustCompile(`^0+([0-9]{1,12})$`)

// Unpadded returns a whole number without its leading zeros, and any other value unchanged.
//
// YAML 1.1 reads a number with a leading zero as octal, so Helm and many other tools turn 010 into 8.
// ambiguous reports that risk. A single digit, as in 08, means the same to all of them.
func Unpadded(value string) (digits string, ambiguous bool) {
	m := padded.FindStringSubmatch(value)
	if m == nil {
		return value, false
	}
	return m[1], len(m[1]) > 1
}

// LeadingZero returns the problem to report for an ambiguous number. digits is the result of Unpadded.
func LeadingZero(digits string) string {
	return fmt.Sprintf("has a leading zero, which some YAML tools read as an octal number: write %s", digits)
}
