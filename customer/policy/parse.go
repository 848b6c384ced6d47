package policy

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/overten/sluice/internal/configfile/textfile"
	"github.com/overten/sluice/internal/configfile/yamlfile"
)

// MaxFileSize is the largest policy file, in bytes.
const MaxFileSize = 32 << 20

// The YAML library keeps hundreds of bytes for each value of a file while it is
// read, so size alone does not bound the memory that a file of short values takes.
const (
	maxDepth      = 16        // how deep a file may nest; a policy needs five levels
	maxSeparators = 1_500_000 // commas, colons, brackets and line ends; a key has about eight
	maxRepeated   = 1_000_000 // values that aliases stand for; a list with one window has six
)

// Load reads the policy file at path. It returns a policy or an error, never both. If the content is wrong,
// the error is an [*Error] with the problems and their lines. Every line of any error's text begins with
// path.
func Load(path string) (*Policy, error) {
	data, err := textfile.Read(path, MaxFileSize)
	if err != nil {
		if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
			err = pathErr.Err
		}
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	p, err := Parse(data)
	if problems, ok := errors.AsType[*Error](err); ok {
		problems.Path = path
	}
	if err == nil {
		p.keyLookup.locateFiles(filepath.Dir(path))
	}
	return p, err
}

// Parse reads the content of a policy file, in UTF-8, or in UTF-16 with a byte-order mark. It returns a
// policy, or an [*Error] with the problems that it found. It keeps no reference to data.
//
// It is strict. These are errors: an unknown field, a field that is given twice, a value of another type or
// out of range, and a second YAML document. Aliases and merge keys mean the same as the lines that they stand for.
func Parse(data []byte) (*Policy, error) {
	d := newDecoder()
	if doc := document(d, data); doc.Root != nil {
		if p := build(d, yamlfile.Root(doc.Root)); d.Count() == 0 {
			if doc.Expanded {
				p.useNewer("YAML aliases")
			}
			p.computeFingerprint()
			return p, nil
		}
	}
	if kind, line := textfile.Kind(data); kind != "" && kind != textfile.Policy {
		return nil, &Error{Problems: []Problem{{Line: line, Text: "this seems to be " + kind + ". A policy file must have a tiers field"}}}
	}
	return nil, errorOf(d)
}

// document returns the single YAML document in data. It has no Root after a problem was reported to d.
func document(d *yamlfile.Decoder, data []byte) yamlfile.Document {
	if len(data) > MaxFileSize {
		d.Report(field{}, "the file is too large: it must have at most %d bytes", MaxFileSize)
		return yamlfile.Document{}
	}
	if separators(data) > maxSeparators {
		d.Report(field{}, "the file has too many values: it must have at most %d commas, colons, brackets and line breaks", maxSeparators)
		return yamlfile.Document{}
	}
	doc := d.Load(data)
	if doc.Root == nil && d.Count() == 0 {
		d.Report(field{Line: 1}, "the file is empty")
	}
	return doc
}

// separators counts the commas, colons, opening brackets and line ends of data.
func separators(data []byte) (n int) {
	for _, b := range data {
		if b == '\n' || b == ',' || b == ':' || b == '[' || b == '{' {
			n++
		}
	}
	return n
}
