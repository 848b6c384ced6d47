// Command platforms type-checks the product for each platform that it is built for, tests included.
//
// It reads all packages from source and compiles nothing, so that all platforms together cost seconds. Of dependencies it
// reads the declarations only. An error names the platform, the file and the line.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"log"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"

	"golang.org/x/tools/go/packages"
)

// platforms are those that users build the command and the public packages for, beside linux/amd64, where all tests run.
var platforms = []string{"linux/arm64", "linux/arm", "linux/386", "darwin/arm64", "windows/amd64"}

func main() {
	log.SetFlags(0)
	debug.SetGCPercent(400) // saves a quarter of the time
	root, err := filepath.Abs("../..")
	if err != nil {
		log.Fatal(err)
	}
	failed := false
	for _, platform := range platforms {
		found, err := check(root, platform)
		if err != nil {
			log.Fatalf("%s: %v", platform, err)
		}
		for _, e := range found {
			failed = true
			log.Printf("%s: %s", platform, e)
		}
	}
	if failed {
		os.Exit(1)
	}
	fmt.Println("the product and its tests are valid Go for", strings.Join(platforms, ", "))
}

// check returns what is wrong with the packages of the module at root on a platform, each error once.
func check(root, platform string) ([]string, error) {
	system, processor, _ := strings.Cut(platform, "/")
	loaded, err := packages.Load(&packages.Config{
		Mode: packages.NeedName | packages.NeedFiles | packages.NeedCompiledGoFiles | packages.NeedImports | packages.NeedDeps |
			packages.NeedTypes | packages.NeedTypesSizes | packages.NeedSyntax,
		Dir:   root,
		Env:   append(os.Environ(), "GOOS="+system, "GOARCH="+processor, "CGO_ENABLED=0"),
		Tests: true,
		ParseFile: func(files *token.FileSet, name string, text []byte) (*ast.File, error) {
			return parse(root, files, name, text)
		},
	}, "./...")
	if err != nil {
		return nil, err
	}
	if len(loaded) == 0 {
		return nil, fmt.Errorf("%s has no packages", root)
	}
	var found []string
	seen := map[string]bool{}
	for _, p := range loaded {
		if strings.HasSuffix(p.ID, ".test") {
			continue // the main function that go test writes
		}
		for _, e := range p.Errors {
			if text := e.Error(); !seen[text] {
				seen[text] = true
				found = append(found, text)
			}
		}
	}
	return found, nil
}

// parse reads a file, without the bodies of its functions if it is not below root.
func parse(root string, files *token.FileSet, name string, text []byte) (*ast.File, error) {
	file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
	if err != nil || strings.HasPrefix(name, root+string(filepath.Separator)) {
		return file, err
	}
	for _, declared := range file.Decls {
		if f, ok := declared.(*ast.FuncDecl); ok {
			f.Body = nil
		}
	}
	return file, nil
}
