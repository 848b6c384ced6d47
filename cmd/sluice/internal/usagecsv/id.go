package usagecsv

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/internal/configfile/textfile"
	"github.com/overten/sluice/limiter"
)

const exportAsText = "export the data again, and format this column as text before a spreadsheet reads it"

var (
	// scientific needs a sign or a fraction, because 1e234567 may be the beginning of a hash.
	scientific = regexp.MustCompile(`^-?\d+(?:[.,]\d+[eE][-+]?|[eE]\+)\d{1,3}$`)
	// formattedID matches a number with a fraction of zero, or with thousands separators.
	formattedID  = regexp.MustCompile(`^(?:\d+[.,]0+|[1-9]\d{0,2}(?:[,.'\x{a0}\x{202f}]\d{3})+(?:[.,]0+)?)$`)
	formulaError = regexp.MustCompile(`^#(?:N/A|NV|[A-Z/0]+[!?]|#+)$`)
	hashDigits   = regexp.MustCompile(`^[0-9a-f]{8,64}$`)
)

// Subject returns the column that says whose count the row is, and its value.
func (r *Row) Subject() (column, id string) {
	switch {
	case r.Key != "":
		return Key, r.Key
	case r.Hash != "":
		return Hash, r.Hash
	}
	return Organization, r.Organization
}

// checkSubject validates the organization, key or hash of a row, and normalizes a hash. usual is the
// column to blame if the row has none of them.
func checkSubject(row *Row, usual string) (column string, err error) {
	row.Hash = strings.TrimPrefix(strings.ToLower(row.Hash), `\x`) // as PostgreSQL prints a bytea
	column, id := row.Subject()
	switch n := filled([]string{row.Organization, row.Key, row.Hash}); {
	case n == 0:
		return usual, errors.New("is empty: say whose count this is, or remove the row")
	case n > 1:
		return column, errors.New("a row must have only one of organization, key and hash: empty the other cell, or remove its column")
	case scientific.MatchString(id):
		return column, errors.New("is in scientific notation, so it has lost digits: " + exportAsText)
	case formulaError.MatchString(id):
		return column, errors.New("is a spreadsheet's error message: fix the formula")
	case strings.ContainsFunc(id, func(r rune) bool { return unicode.IsControl(r) || r == utf8.RuneError }):
		return column, errors.New("contains a line break or an unreadable character: export the data again as CSV in UTF-8")
	case !norm.NFC.IsNormalString(id):
		return column, errors.New("has an accent that is stored as a separate character, so it may not match the ID: convert the file to Unicode NFC")
	case column == Organization && formattedID.MatchString(id):
		return column, errors.New("is formatted as a number, so it doesn't match the ID: " + exportAsText)
	case column == Organization && len(id) > lookup.MaxOrganizationID:
		return column, fmt.Errorf("has %d bytes, must have at most %d", len(id), lookup.MaxOrganizationID)
	case column == Key && len(id) > limiter.MaxKeyLen:
		return column, fmt.Errorf("has %d bytes, must have at most %d", len(id), limiter.MaxKeyLen)
	case column == Key:
		return column, textfile.CheckBareKey(id)
	case column == Hash && !hashDigits.MatchString(id):
		return column, errors.New("must be a key's SHA-256 or identity, as 8 to 64 hex digits. For API keys, name the column key")
	}
	return column, nil
}

// spreadsheetDigits is how many digits of a number a spreadsheet keeps. It replaces the rest with zeros.
const spreadsheetDigits = 15

// checkLongIDs reports numeric IDs that a spreadsheet has rounded. One ID may end with a zero by
// chance, so it takes at least three such zeros, and no long ID that has kept its digits.
func (p *parser) checkLongIDs() {
	var rounded []*Row
	zeros := make(map[string]int) // by ID, because an ID can be in several rows
	for i := range p.Rows {
		if _, id := p.Rows[i].Subject(); len(id) > spreadsheetDigits && id[0] != '0' && isDigits(id) {
			if strings.Trim(id[spreadsheetDigits:], "0") != "" {
				return
			}
			rounded, zeros[id] = append(rounded, &p.Rows[i]), len(id)-spreadsheetDigits
		}
	}
	total := 0
	for _, n := range zeros {
		total += n
	}
	if total < 3 {
		return
	}
	for _, row := range rounded {
		column, _ := row.Subject()
		p.fail(row.Line, column, "has only zeros after its 15th digit, so a spreadsheet has probably rounded it: "+exportAsText)
	}
}
