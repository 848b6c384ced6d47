package config

import (
	"bytes"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/configfile/textfile"
	"github.com/overten/sluice/internal/configfile/yamlfile"
)

type (
	field   = yamlfile.Field
	problem = yamlfile.Problem
)

// maxDepth is how deep a file may nest; a configuration needs six levels.
const maxDepth = 16

// maxRepeated is how many values the aliases of a file may stand for.
const maxRepeated = 250_000

// A decoder reads a configuration file. Its methods that store a value leave the old one if the field is absent or wrong.
type decoder struct {
	yamlfile.Decoder
	templateBytes int // of all templates so far
}

func newDecoder() *decoder {
	format := yamlfile.Format{Name: "a configuration", MaxDepth: maxDepth, MaxRepeated: maxRepeated}
	return &decoder{Decoder: yamlfile.Decoder{Format: format, Lines: map[string]int{}}}
}

// line returns the line of the field at path. If the file lacks that field, it returns that of the nearest field around it, or 0.
func (d *decoder) line(path string) int {
	for {
		if n, ok := d.Lines[path]; ok {
			return n
		}
		i := strings.LastIndexAny(path, ".[")
		if i < 0 {
			return 0
		}
		path = path[:i]
	}
}

// plainBraces matches a route's pattern that has braces and no quotes. YAML takes such braces for a mapping.
var plainBraces = regexp.MustCompile(`pattern:\s*[^"'\s,}][^"',}]*\{`)

// document parses data, the whole file, and returns its top value. It returns nil if the file is empty. If the file cannot be
// parsed, it adds a problem to d.Problems and returns nil too.
func (d *decoder) document(data []byte) *yaml.Node {
	doc := d.Load(data)
	if len(d.Problems) > 0 {
		p := &d.Problems[0]
		lines := bytes.Split(textfile.Decode(data), []byte("\n"))
		switch {
		case !strings.HasPrefix(p.Text, "not YAML") || p.Line < 1 || p.Line > len(lines):
		case plainBraces.Match(lines[p.Line-1]):
			p.Text += "; put quotes around a pattern with braces"
		case bytes.Contains(lines[p.Line-1], []byte("${")):
			p.Text += "; put quotes around a text with a placeholder, and single quotes around JSON"
		}
	}
	return doc.Root
}

// text stores a text, which must not be empty, in *to, and reports whether it did. An absent field is no problem. It reports
// an empty text, or another type, as a problem of d.
func (d *decoder) text(f field, to *string) bool {
	text, ok := d.Text(f)
	if ok && text == "" {
		d.Report(f, "must not be empty")
	}
	if text != "" {
		*to = text
	}
	return text != ""
}

// texts returns the texts in the list f, or nil if f is absent, empty or no list. An item that is empty or no text is reported
// as a problem, and is "" in the result. ifEmpty is the text of the problem to report for an empty list; "": that is allowed.
func (d *decoder) texts(f field, ifEmpty string) []string {
	items, ok := d.Items(f)
	if ok && len(items) == 0 && ifEmpty != "" {
		d.Report(f, "%s", ifEmpty)
	}
	var all []string
	for _, item := range items {
		var text string
		d.text(item, &text)
		all = append(all, text)
	}
	return all
}

// number stores a whole number from 1 to maxValue in *to. If f is absent, *to stays. It also stays if f has any other value,
// which is reported as a problem. maxValue must fit a uint32.
func (d *decoder) number(f field, maxValue int64, to *uint32) {
	if n, ok := d.Integer(f, 1, maxValue); ok {
		*to = uint32(n)
	}
}
