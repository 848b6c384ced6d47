// Package usagecsv reads the CSV files of `sluice usage set`, as spreadsheets and databases save them.
//
// It rejects a value that has more than one meaning or has lost digits. Any cell may contain an API
// key, so messages quote only short numbers and column names.
package usagecsv

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// Limits of a file. Below them, the time and memory to read it are proportional to its size.
const (
	MaxSize = 128 << 20 // bytes
	MaxRows = 1_000_000
)

// A Row is one count to set. It has exactly one of Organization, Key and Hash.
type Row struct {
	Line                    int // from 1
	Organization, Key, Hash string
	Used                    uint32
	Meter                   string // may be empty
	Calendar                string // "calendar_month", "calendar_day" or empty
	Tier                    string // may be empty
	RenewsOn                uint32 // 0 if not given
}

// Defaults are the values for empty cells and missing columns.
type Defaults struct {
	Used                  *uint32 // nil: each row needs its own
	Meter, Calendar, Tier string
	RenewsOn              uint32
}

// A File is the content of a valid file.
type File struct {
	Rows    []Row    // at least one; a count that is repeated with the same value is here once
	Ignored []string // the names of the unknown columns, or their numbers
	header  header
}

// Problem returns the problem with a cell. column is the name of a known column, which the file may
// lack, or "" for the whole line.
func (f *File) Problem(line int, column, text string) Problem {
	return Problem{Line: line, Column: f.header.numbers[column], Name: column, Text: text}
}

// ErrUsedIgnored says that Defaults.Used applies to no row, which the caller probably didn't intend.
var ErrUsedIgnored = errors.New("every row has its own value for used")

// Parse reads a file of up to MaxSize bytes. If the content is invalid, the error is a *Problems.
func Parse(data []byte, defaults Defaults) (*File, error) {
	p := &parser{defaults: defaults, problems: new(Problems)}
	text, problem := decode(data)
	if problem != "" {
		p.problems.Add(Problem{Text: problem})
	} else if records := p.readHeader(text); p.problems.Empty() {
		p.readRows(records, strings.HasSuffix(text, "\n"))
	}
	switch {
	case !p.problems.Empty():
		return nil, p.problems
	case defaults.Used != nil && !p.tookDefaultUsed:
		return nil, ErrUsedIgnored
	}
	return &p.File, nil
}

type parser struct {
	File
	defaults        Defaults
	problems        *Problems
	separator       rune
	counts          []string // the cell in the column used, for each of Rows
	tookDefaultUsed bool
}

func (p *parser) fail(line int, column, text string) { p.problems.Add(p.Problem(line, column, text)) }

// psqlFooter matches the line that psql prints below a result.
var psqlFooter = regexp.MustCompile(`^\(\d+ rows?\)$`)

// readRows reads everything below the header. complete says that the last line ends with a line break.
func (p *parser) readRows(records *records, complete bool) {
	for rows := 0; ; {
		cells, line, err := records.next()
		switch {
		case errors.Is(err, io.EOF):
			p.finish()
			return
		case rows == MaxRows && filled(cells) > 0:
			p.fail(line, "", fmt.Sprintf("the file has more than %d rows: split it into several files", MaxRows))
			return
		case err != nil:
			p.problems.Add(quoteProblem(err))
		case filled(cells) == 0, slices.Equal(cells, p.header.cells), filled(cells) == 1 && psqlFooter.MatchString(cells[0]):
		case !complete && records.atEnd() && len(cells) < p.header.named:
			p.fail(line, "", "has fewer cells than the header and no line break, so the file may be cut off: export it again, or end the line")
		default:
			rows++
			p.readRow(cells, line)
		}
	}
}

// finish runs the checks that need all rows.
func (p *parser) finish() {
	p.readCounts()
	p.checkLongIDs()
	p.removeRepeats()
	if len(p.Rows) == 0 && p.problems.Empty() {
		p.fail(0, "", "the file has a header but no rows: check the query that exported it")
	}
}

func quoteProblem(err error) Problem {
	problem := Problem{Text: `has a misplaced or unclosed quote: put the whole cell in quotes, and write a quote inside it as ""`}
	if e, ok := errors.AsType[*csv.ParseError](err); ok {
		problem.Line = e.StartLine
	}
	return problem
}

// filled returns how many cells aren't empty.
func filled(cells []string) (n int) {
	for _, cell := range cells {
		if cell != "" {
			n++
		}
	}
	return n
}
