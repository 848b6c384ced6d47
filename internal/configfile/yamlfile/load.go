// Package yamlfile reads the YAML files that people write for Sluice, and says on which line something is wrong and how to correct it.
// [Format.Load] parses a file, and a [Decoder] reads its values strictly.
package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/loaderlimits"

	"github.com/overten/sluice/internal/configfile/textfile"
)

// A Problem is one thing that is wrong in a file.
type Problem struct {
	Line  int    // from 1; 0 when it concerns the file as a whole
	Field string // dotted path, as routes[0].pattern; empty when it concerns no field
	Text  string // what must be, and what is
}

// String returns the problem on one line: where it is, and what is wrong.
func (p Problem) String() string {
	text := p.Text
	if p.Field != "" {
		text = p.Field + ": " + text
	}
	if p.Line > 0 {
		text = fmt.Sprintf("line %d: %s", p.Line, text)
	}
	return text
}

// A Format describes one kind of file.
type Format struct {
	Name     string // for problems, as "a policy file"
	MaxDepth int    // how deep values may nest
	// MaxRepeated is how many values all aliases together may stand for.
	MaxRepeated int
	// Lenient is for the files of another program: the caller resolves aliases by that program's rules, and
	// documents after the first are ignored. A problem then quotes the name of an alias that has no anchor.
	Lenient bool
}

// A Document is the first YAML document of a file.
type Document struct {
	Root    *yaml.Node // nil: the document is empty
	Ignored int        // the line on which a second document begins, if the format is lenient; 0: none
	// Expanded says that the file has aliases, merge keys or fields that only define anchors. Root has none of them left.
	Expanded bool
}

// Load parses data, which is UTF-8, or UTF-16 with a byte-order mark. Unless f is Lenient, it rejects a
// second document and resolves aliases and merge keys, so that a node may then be in several places of the
// result. The YAML library needs hundreds of bytes for each value, so the caller must limit the size of data.
func (f Format) Load(data []byte) (Document, *Problem) {
	text := textfile.Decode(data)
	if line, cause := textfile.Check(text); cause != "" {
		return Document{}, &Problem{Line: line, Text: cause}
	}
	loader, err := yaml.NewLoader(bytes.NewReader(text), yaml.WithPlugin(loaderlimits.New(loaderlimits.DepthValue(f.MaxDepth))))
	if err != nil {
		return Document{}, &Problem{Text: "cannot read YAML: " + err.Error()}
	}
	var first, second yaml.Node
	if err := loader.Load(&first); err != nil && !errors.Is(err, io.EOF) {
		return Document{}, f.syntaxProblem(text, err)
	}
	var doc Document
	if len(first.Content) == 1 && !isNull(first.Content[0]) {
		doc.Root = first.Content[0]
	}
	switch err := loader.Load(&second); {
	case err == nil && f.Lenient:
		doc.Ignored = second.Line
	case err == nil:
		return Document{}, &Problem{Line: second.Line, Text: "a second YAML document starts here, but " + f.Name + " must have only one"}
	case !errors.Is(err, io.EOF) && !f.Lenient:
		return Document{}, f.syntaxProblem(text, err)
	}
	if doc.Root == nil || f.Lenient {
		return doc, nil
	}
	e := expander{limit: f.MaxRepeated, sizes: make(map[*yaml.Node]int)}
	if problem := e.expandDocument(doc.Root); problem != nil {
		return Document{}, problem
	}
	doc.Expanded = e.changed
	return doc, nil
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// syntaxProblem returns a Problem, never nil, for err, which the YAML library returned for text, the whole file in UTF-8. It
// repeats the library's message only where that is a fixed text: others quote the file, which may have an API key by mistake.
func (f Format) syntaxProblem(text []byte, err error) *Problem {
	var at *yaml.LoadError
	if !errors.As(err, &at) {
		return &Problem{Text: "not YAML"}
	}
	message := at.Message
	switch at.Stage {
	case yaml.ReaderStage, yaml.ScannerStage, yaml.ParserStage:
		if at.ContextMark.Line > 0 && at.ContextMark.Line < at.Mark.Line {
			message += fmt.Sprintf(" (%s, from line %d)", at.ContextMsg, at.ContextMark.Line)
		}
	case yaml.ComposerStage:
		if !f.Lenient {
			message = "an alias (*name) needs an anchor (&name) earlier in the file"
		}
	default:
		return &Problem{Line: at.Mark.Line, Text: "not YAML"}
	}
	return &Problem{Line: at.Mark.Line, Text: "not YAML: " + message + syntaxHint(text, at)}
}
