package ownership

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// belowCore are the files that the core may use. They say how it is set up and how messages travel, and have no rule
	// about who decides. All files that are neither these nor in the core stand beside it.
	belowCore   = []string{"config.go", "message.go", "outbox.go", "inbox.go", "acks.go", "clockoffset.go"}
	coreImports = regexp.MustCompile(`^"([a-z/]+|github.com/overten/sluice/(limiter|cluster/internal/ring))"$`)
	// besideWords are the words of what stands beside the core. They also find its fields in messages and in Config.
	besideWords = regexp.MustCompile(`(?i)split|merg|histor|outrank|renewing|renewal|versions|stored|disk|files|lastrun|minorit|` +
		`minmembers|(few|enough) ?members|decidedlately|closed|bootstrap|status|longestwindow`)
)

// coreFiles returns the files of the core's reading list in doc.go.
func coreFiles(t *testing.T) (names []string) {
	t.Helper()
	page, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	_, list, _ := strings.Cut(string(page), "// # Code tour")
	list, _, _ = strings.Cut(list, "// Outside the core")
	for _, m := range regexp.MustCompile(` (\w+\.go)`).FindAllStringSubmatch(list, -1) {
		names = append(names, m[1])
	}
	if !slices.Contains(names, "hooks.go") {
		t.Fatal("doc.go has no reading list of the core")
	}
	return names
}

// The core can be read alone: it imports and names nothing that stands beside it, and only hooks.go speaks of that.
func TestTheCoreNamesNothingBesideIt(t *testing.T) {
	core := coreFiles(t)
	set := token.NewFileSet()
	names, _ := filepath.Glob("*.go")
	var files []*ast.File
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		f, err := parser.ParseFile(set, name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	// Without an importer the checker reports errors, and still resolves the names that this package declares.
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	(&types.Config{Error: func(error) {}}).Check("ownership", set, files, info)

	fileOf := func(p token.Pos) string { return set.Position(p).Filename }
	resolved := 0
	for _, f := range files {
		if !slices.Contains(core, fileOf(f.Pos())) {
			continue
		}
		ast.Inspect(f, func(n ast.Node) bool {
			if spec, ok := n.(*ast.ImportSpec); ok && !coreImports.MatchString(spec.Path.Value) {
				t.Errorf("%v: the core imports %s", set.Position(n.Pos()), spec.Path.Value)
			}
			id, ok := n.(*ast.Ident)
			if !ok {
				return true
			}
			beside := besideWords.MatchString(id.Name)
			if o := info.Uses[id]; o != nil && o.Pos().IsValid() {
				resolved++
				beside = beside || !slices.Contains(core, fileOf(o.Pos())) && !slices.Contains(belowCore, fileOf(o.Pos()))
			}
			if beside {
				t.Errorf("%v: the core names %s: use a hook", set.Position(id.Pos()), id.Name)
			}
			return true
		})
		for _, c := range f.Comments {
			if word := besideWords.FindString(c.Text()); word != "" && fileOf(c.Pos()) != "hooks.go" {
				t.Errorf("%v: a comment of the core says %q", set.Position(c.Pos()), word)
			}
		}
	}
	if resolved < 1000 {
		t.Errorf("only %d names of the core were resolved", resolved)
	}
}
