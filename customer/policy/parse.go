package policy

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"go.yaml.in/yaml/v4"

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
// out of range, a second YAML document, and an alias.
func Parse(data []byte) (*Policy, error) {
	d := newDecoder()
	if root := document(d, data); root != nil {
		if p := build(d, yamlfile.Root(root)); d.Count() == 0 {
			p.fingerprint = p.computeFingerprint()
			return p, nil
		}
	}
	if kind, line := textfile.Kind(data); kind != "" && kind != textfile.Policy {
		return nil, &Error{Problems: []Problem{{Line: line, Text: "this seems to be " + kind + ". A policy file must have a tiers field"}}}
	}
	return nil, errorOf(d)
}

// document returns the top value of the single YAML document in data, or nil after it has reported to d why there
// is none.
func document(d *yamlfile.Decoder, data []byte) *yaml.Node {
	if len(data) > MaxFileSize {
		d.Report(field{}, "the file is too large: it must have at most %d bytes", MaxFileSize)
		return nil
	}
	if separators(data) > maxSeparators {
		d.Report(field{}, "the file has too many values: it must have at most %d commas, colons, brackets and line breaks", maxSeparators)
		return nil
	}
	doc, problem := d.Format.Load(data)
	if problem != nil {
		d.Problems = append(d.Problems, *problem)
	} else if doc.Root == nil {
		d.Report(field{Line: 1}, "the file is empty")
	}
	return doc.Root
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
