package sluice

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const module = "github.com/overten/sluice/"

// goStatement stands for a go statement among a file's names.
const goStatement = "go"

// A file is a Go file that isn't a test.
type file struct {
	path, packageName string
	imports           []string        // ours as ./limiter
	names             map[string]bool // that it uses from other packages, such as time.Now
}

func (f file) dir() string { return path.Dir(f.path) }

// forbidNames returns a violation for each of the names that f uses.
func (f file) forbidNames(why string, names []string) (violations []string) {
	for _, name := range names {
		if f.names[name] {
			violations = append(violations, fmt.Sprintf("%s uses %s: %s", f.path, name, why))
		}
	}
	return violations
}

// A tree has the files of all platforms and build tags.
type tree []file

func readTree(t *testing.T, root fs.FS) (code tree) {
	t.Helper()
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && isIgnored(name):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		f, err := readFile(root, name)
		code = append(code, f)
		return err
	})
	if err != nil || len(code) == 0 {
		t.Fatalf("read %d files: %v", len(code), err)
	}
	return code
}

func isIgnored(dir string) bool {
	base := path.Base(dir)
	return dir == "bin" || base == "testdata" || base == "node_modules" || dir != "." && base[0] == '.'
}

func readFile(root fs.FS, name string) (file, error) {
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return file{}, err
	}
	syntax, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
	if err != nil {
		return file{}, err
	}
	f := file{path: name, packageName: syntax.Name.Name, names: make(map[string]bool)}
	for node := range ast.Preorder(syntax) {
		switch node := node.(type) {
		case *ast.ImportSpec:
			f.imports = append(f.imports, strings.Replace(strings.Trim(node.Path.Value, `"`), module, "./", 1))
		case *ast.GoStmt:
			f.names[goStatement] = true
		case *ast.SelectorExpr:
			if x, ok := node.X.(*ast.Ident); ok {
				f.names[x.Name+"."+node.Sel.Name] = true
			}
		}
	}
	return f, nil
}

// forbid returns a violation for each import in a layer for which isBanned is true.
func (code tree) forbid(why string, isBanned func(f file, imported string) bool) (violations []string) {
	for _, f := range code {
		for _, imported := range f.imports {
			if rank(f.path) >= 0 && isBanned(f, imported) {
				violations = append(violations, fmt.Sprintf("%s imports %s: %s", f.path, imported, why))
			}
		}
	}
	return violations
}

func (code tree) packages() []string {
	dirs := make(map[string]bool)
	for _, f := range code {
		dirs[f.dir()] = true
	}
	return slices.Sorted(maps.Keys(dirs))
}

// usersOf returns the top-level folders that import a package of internal, directly or through other
// packages of internal. bench counts, because it can't import a layer's own internal.
func (code tree) usersOf(dir string) (users []string) {
	for _, f := range code {
		switch {
		case !slices.Contains(f.imports, "./"+dir) || isTestSupport(f.dir()):
		case top(f.path) == "internal":
			users = append(users, code.usersOf(f.dir())...)
		case rank(f.path) >= 0 || top(f.path) == "bench":
			users = append(users, top(f.path))
		}
	}
	slices.Sort(users)
	return slices.Compact(users)
}

// dependenciesOf returns a package and those of ours that it imports, directly or indirectly.
func (code tree) dependenciesOf(dir string) map[string]bool {
	found := map[string]bool{dir: true}
	for queue := []string{dir}; len(queue) > 0; queue = queue[1:] {
		for _, f := range code {
			for _, imported := range f.imports {
				if next, ours := strings.CutPrefix(imported, "./"); ours && f.dir() == queue[0] && !found[next] {
					found[next], queue = true, append(queue, next)
				}
			}
		}
	}
	return found
}

// top returns the first element of a path.
func top(name string) string {
	first, _, _ := strings.Cut(name, "/")
	return first
}

// within reports whether name is one of the folders, which are separated by spaces, or is below one.
func within(name, folders string) bool {
	return slices.ContainsFunc(strings.Fields(folders), func(folder string) bool {
		return strings.HasPrefix(name+"/", strings.TrimSuffix(folder, "/")+"/")
	})
}

func TestEveryRuleCanFail(t *testing.T) {
	imports := func(name string) string { return fmt.Sprintf("import %q", strings.Replace(name, "./", module, 1)) }
	crowded := make(map[string]string)
	for i := range maxInternalFolders + 1 {
		crowded[fmt.Sprint("internal/p", i)] = ""
	}
	untested := maps.Clone(rules)
	for _, c := range []struct {
		rule     string
		packages map[string]string // the code of each
		want     string
	}{
		{"layers", map[string]string{"gateway": imports("./server/metrics")}, "imports ./server/metrics"},
		{"layers", map[string]string{"cluster": imports("./client")}, "imports ./client"},
		{"layers", map[string]string{"limiter": imports("./customer/policy")}, "imports ./customer/policy"},
		{"layers", map[string]string{"internal/web": imports("./limiter/contract")}, "imports ./limiter/contract"},
		{"layers", map[string]string{"cmd/sluice": imports("./deploy/lookup")}, "imports ./deploy/lookup"},
		{"layers", map[string]string{"util": ""}, "is in no layer"},
		{"internal", crowded, "13 folders"},
		{"internal", map[string]string{"internal/a": "", "internal/b": imports("./internal/a"), "server": imports("./internal/b"),
			"cluster/clustertest": imports("./internal/a")}, "internal/a is needed only by [server]"},
		{"commands", map[string]string{"cmd/proxy": ""}, "neither a command"},
		{"test support", map[string]string{"server": imports("./internal/testkit/memnet")}, "it is for tests"},
		{"test support", map[string]string{"gateway": imports("./customer/lookup/lookuptest")}, "it is for tests"},
		{"libraries", map[string]string{"client": imports("github.com/spf13/cobra")}, "only cmd may"},
		{"bans", map[string]string{"server/admin": imports("./client/admit")}, "through package cluster"},
		{"purity", map[string]string{"limiter": imports("./internal/bitset")}, "imports ./internal/bitset"},
		{"purity", map[string]string{"limiter": "func f() { go f() }"}, "uses go"},
		{"purity", map[string]string{routePackage: "var now = time.Now()"}, "uses time.Now"},
		{"route", map[string]string{routePackage: imports("./client/admit"), "client/admit": imports("./client")}, "imports ./client:"},
		{"route", map[string]string{routePackage: imports("./customer/a"), "customer/a": imports("./customer/b"),
			"customer/b": "var c http.Client"}, "customer/b/p.go uses http.Client"},
	} {
		root := make(fstest.MapFS)
		for dir, text := range c.packages {
			root[dir+"/p.go"] = &fstest.MapFile{Data: []byte("package p\n" + text)}
		}
		if got := strings.Join(rules[c.rule](readTree(t, root)), "\n"); !strings.Contains(got, c.want) {
			t.Errorf("%s: %v has the violations %q, want %q", c.rule, c.packages, got, c.want)
		}
		delete(untested, c.rule)
	}
	for name := range untested {
		t.Errorf("add a case in which the rule %q fails", name)
	}
}
