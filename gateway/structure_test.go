package gateway_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestInternalPackagesStayApart(t *testing.T) {
	const gateway = "github.com/overten/sluice/gateway"
	const internal = gateway + "/internal/"
	allowed := map[string][]string{internal + "tokens": {internal + "budget", internal + "decompress"}}

	out, err := exec.CommandContext(t.Context(), "go", "list", "-f", `{{.ImportPath}} {{join .Deps " "}}`, "./internal/...").Output()
	if err != nil || !strings.Contains(string(out), internal+"tokens ") {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		pkg, deps, _ := strings.Cut(line, " ")
		for dep := range strings.FieldsSeq(deps) {
			if strings.HasPrefix(dep, gateway) && !slices.Contains(allowed[pkg], dep) {
				t.Errorf("%s depends on %s: pass it what it needs instead", pkg, dep)
			}
		}
	}
}

// The package comment lists the files to read for a plain request.
func TestPlainRequestMeetsNoTokenAccounting(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	files := regexp.MustCompile(`(?m)^//\t(\w+\.go) `).FindAllSubmatch(doc, -1)
	if len(files) == 0 {
		t.Fatal("doc.go lists no files")
	}
	accounting := regexp.MustCompile(`(?i)prompt|tokens|price|openai|anthropic|model(api|call|format)`)
	for _, file := range files {
		code, err := os.ReadFile(string(file[1]))
		if err != nil {
			t.Fatal(err)
		}
		if word := accounting.Find(code); word != nil {
			t.Errorf("%s mentions %q: put that code behind foreignAPI or inspector", file[1], word)
		}
	}
}

// A type with more methods has several jobs. Give the new one a type of its own.
func TestNoTypeHasMoreThan30Methods(t *testing.T) {
	receiver := regexp.MustCompile(`(?m)^func \((?:\w+ )?\*?(\w+)`)
	methods := map[string]int{}
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		code, err := os.ReadFile(path)
		for _, m := range receiver.FindAllSubmatch(code, -1) {
			methods[filepath.Join(filepath.Dir(path), string(m[1]))]++
		}
		return err
	})
	if err != nil || methods["Gateway"] == 0 {
		t.Fatalf("found %v, %v", methods, err)
	}
	for name, count := range methods {
		if count > 30 {
			t.Errorf("%s has %d methods", name, count)
		}
	}
}
