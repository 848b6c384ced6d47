package usagecsv

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/editdistance"
)

// The names of the known columns.
const (
	Organization = "organization"
	Key          = "key"
	Hash         = "hash"
	Used         = "used"
	Meter        = "meter"
	Period       = "period"
	Tier         = "tier"
	RenewsOn     = "renews_on"
)

var columns = []string{Organization, Key, Hash, Used, Meter, Period, Tier, RenewsOn}

const wantedHeader = "a header row with the columns organization (or key, or hash) and used"

// maxTitleRows is how many rows may come before the header.
const maxTitleRows = 20

type header struct {
	line    int
	cells   []string
	numbers map[string]int // of the known columns, from 1
	named   int            // the number of the last column that has a name
}

// separatorLine matches the first line with which a file can tell Excel its separator.
var separatorLine = regexp.MustCompile(`(?i)^"?sep=([,;\t|])"?[,;\t ]*\n`)

// readHeader finds the separator and the header, and returns the records that follow.
func (p *parser) readHeader(text string) (rest *records) {
	separators := ",;\t"
	if m := separatorLine.FindStringSubmatch(text); m != nil {
		separators, text = m[1], text[len(m[0])-1:] // keep the line break, for the line numbers
	}
	for _, separator := range separators {
		records := newRecords(text, separator)
		if h := findHeader(records); len(h.numbers) > len(p.header.numbers) {
			p.header, p.separator, rest = h, separator, records
		}
	}
	switch first, _, _ := strings.Cut(text, "\n"); {
	case rest != nil:
		p.checkHeader()
	case strings.Contains(first, "|"):
		p.fail(1, "", "the columns must be separated by commas, semicolons or tabs: with psql, use --csv")
	default:
		p.fail(0, "", "the file must begin with "+wantedHeader+", separated by commas, semicolons or tabs")
	}
	return rest
}

// findHeader returns the first row that names a known column, or the zero header. It skips titles,
// but no row with several cells, because that may be a count.
func findHeader(records *records) header {
	for range maxTitleRows + 1 {
		cells, line, err := records.next()
		if err != nil {
			break
		}
		h := header{line: line, cells: slices.Clone(cells), numbers: make(map[string]int)}
		for i, cell := range cells {
			if name := columnName(cell); slices.Contains(columns, name) && h.numbers[name] == 0 {
				h.numbers[name] = i + 1
			}
			if cell != "" {
				h.named = i + 1
			}
		}
		if len(h.numbers) > 0 || filled(cells) > 1 {
			return h
		}
	}
	return header{}
}

// columnName returns a header cell in the spelling of the known columns: "Renews On" is renews_on.
func columnName(cell string) string {
	isGap := func(r rune) bool { return r == '-' || r == '_' || unicode.IsSpace(r) }
	return strings.Join(strings.FieldsFunc(strings.ToLower(cell), isGap), "_")
}

func (p *parser) checkHeader() {
	h := &p.header
	for i, cell := range h.cells {
		name := columnName(cell)
		switch first, meant := h.numbers[name], h.misspelled(name); {
		case first == i+1 || cell == "":
		case first != 0:
			p.problems.Add(Problem{h.line, i + 1, name, fmt.Sprintf("column %d has the same name: remove one of the two", first)})
		case meant != "" && !utf8.ValidString(cell):
			p.problems.Add(Problem{h.line, i + 1, meant, notUTF8})
		case meant != "":
			p.problems.Add(Problem{h.line, i + 1, name, "looks like a misspelling of " + meant + ": correct the name, or remove the column"})
		case policy.Showable(strings.Map(withoutAccent, name)):
			p.Ignored = append(p.Ignored, name)
		default:
			p.Ignored = append(p.Ignored, fmt.Sprint("column ", i+1))
		}
	}
	if !p.problems.Empty() {
		return
	}
	if h.subjectColumn() == "" {
		p.fail(h.line, "", "the header has no column organization, key or hash: give one of these names to the column that identifies the customer")
	}
	if h.numbers[Used] == 0 && p.defaults.Used == nil {
		p.fail(h.line, "", "the header has no column used: give that name to the column with the counts")
	}
}

// withoutAccent replaces a letter that no API key has, so that a name such as zähler counts as a word.
func withoutAccent(r rune) rune {
	if r > unicode.MaxASCII && unicode.IsLetter(r) {
		return 'x'
	}
	return r
}

// subjectColumn returns a column that says whose count a row is, or "" if there is none.
func (h *header) subjectColumn() string {
	for _, name := range []string{Organization, Key, Hash} {
		if h.numbers[name] != 0 {
			return name
		}
	}
	return ""
}

// misspelled returns the known column that the header lacks and that name resembles, or "". So a
// column user is fine next to used.
func (h *header) misspelled(name string) string {
	for _, known := range columns {
		typos := 1
		if len(known) > len(Period) {
			typos = 2
		}
		if h.numbers[known] == 0 && editdistance.Between(name, known) <= typos {
			return known
		}
	}
	return ""
}
