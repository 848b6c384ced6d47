package gateway_test

import (
	"os"
	"os/exec"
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
			t.Errorf("%s mentions %q: put that code behind an interface of extension.go", file[1], word)
		}
	}
}
