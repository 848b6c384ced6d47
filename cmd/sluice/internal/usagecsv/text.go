package usagecsv

import (
	"bytes"
	"encoding/csv"
	"strings"
	"unicode"

	"github.com/overten/sluice/internal/configfile/textfile"
)

// maxLine is the length of the longest line, in bytes. Each cell of a line takes 40 bytes of memory.
const maxLine = 1 << 20

// notUTF8 is the problem with text in another encoding. A guess could set the usage of the wrong ID.
const notUTF8 = `is not UTF-8 text: in your spreadsheet, choose Save As and "CSV UTF-8", or convert the file with iconv`

// decode returns the text of a file with \n as its line break, or says why the file isn't CSV. The
// text may have invalid UTF-8, which matters only in the columns that are used.
func decode(data []byte) (text, problem string) {
	switch {
	case bytes.HasPrefix(data, []byte("PK\x03\x04")), bytes.HasPrefix(data, []byte("\xd0\xcf\x11\xe0")):
		return "", `this is a workbook (such as .xlsx) or an archive, not CSV: in your spreadsheet, choose Save As and "CSV UTF-8"`
	case bytes.HasPrefix(data, []byte("\x1f\x8b")):
		return "", "the file is compressed: unpack it with gunzip"
	}
	text = strings.ReplaceAll(strings.ReplaceAll(string(textfile.Decode(data)), "\r\n", "\n"), "\r", "\n")
	switch {
	case strings.Contains(text, "\x00"):
		return "", "the file contains NUL bytes, as UTF-16 without a byte-order mark does, so it " + notUTF8
	case strings.TrimSpace(text) == "":
		return "", "the file is empty: it needs " + wantedHeader
	}
	for line := range strings.Lines(text) {
		if len(line) > maxLine {
			return "", "a line is longer than 1 MiB: save the file as CSV, with one line for each count"
		}
	}
	return text, ""
}

// records splits text into rows of cells.
type records struct {
	csv  *csv.Reader
	size int64
}

func newRecords(text string, separator rune) *records {
	r := csv.NewReader(strings.NewReader(text))
	r.Comma, r.FieldsPerRecord, r.ReuseRecord = separator, -1, true
	r.TrimLeadingSpace = separator != '\t' // it would skip empty cells between tabs
	return &records{r, int64(len(text))}
}

// next returns the next row and the line on which it begins. The slice is valid until the next call.
func (r *records) next() (cells []string, line int, err error) {
	if cells, err = r.csv.Read(); err != nil {
		return nil, 0, err
	}
	for i := range cells {
		cells[i] = cleanCell(cells[i])
	}
	line, _ = r.csv.FieldPos(0)
	return cells, line, nil
}

func (r *records) atEnd() bool { return r.csv.InputOffset() == r.size }

// cleanCell returns a cell without spaces and invisible characters around it.
func cleanCell(cell string) string {
	cell = strings.TrimFunc(cell, func(r rune) bool { return unicode.IsSpace(r) || r > unicode.MaxASCII && unicode.Is(unicode.Cf, r) })
	if cell == `\N` { // NULL, as PostgreSQL's COPY and MySQL write it
		return ""
	}
	return cell
}
