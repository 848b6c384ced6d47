// Bubbletests prints a pattern for go test's -run or -skip. It matches the tests in a folder that
// run in virtual time: those that enter a synctest bubble, directly or through helper functions.
//
// Usage: go run ./bubbletests FOLDER
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: bubbletests FOLDER")
	}
	callers, err := readCallers(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	inBubble := map[string]bool{}
	var mark func(name string)
	mark = func(name string) {
		if !inBubble[name] {
			inBubble[name] = true
			for _, caller := range callers[name] {
				mark(caller)
			}
		}
	}
	mark("synctest.Test")
	mark("racetest.BubbleOnOneProcessor")

	tests := slices.DeleteFunc(slices.Sorted(maps.Keys(inBubble)), func(name string) bool {
		return !strings.HasPrefix(name, "Test")
	})
	fmt.Printf("^(%s)$\n", strings.Join(tests, "|"))
}

// readCallers returns, for each name that the test files of dir call, the functions that call it.
// It leaves out methods, whose names are ambiguous.
func readCallers(dir string) (map[string][]string, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}
	callers := map[string][]string{}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, decl := range file.Decls {
			if caller, ok := decl.(*ast.FuncDecl); ok && caller.Recv == nil {
				for _, name := range calledNames(caller) {
					callers[name] = append(callers[name], caller.Name.Name)
				}
			}
		}
	}
	return callers, nil
}

func calledNames(f *ast.FuncDecl) (names []string) {
	for node := range ast.Preorder(f) {
		if call, ok := node.(*ast.CallExpr); ok {
			names = append(names, types.ExprString(call.Fun))
		}
	}
	return names
}
