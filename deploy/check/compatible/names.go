package main

import (
	"context"
	"fmt"
	"go/types"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// documentedPackages are the Go packages whose names the user docs mention.
var documentedPackages = []string{"./client", "./client/httplimit", "./client/clienttest", "./limiter/contract"}

// goPages are about the Go client. On other pages, a bare name such as CheckBatch means something else.
var goPages = []string{"client/README.md", "docs/code.md"}

var (
	codeSpan = regexp.MustCompile("`\\*?([A-Za-z][\\w.]*)(?:\\([^`\n]*\\))?`") // a name, or a call of it
	docLink  = regexp.MustCompile(`\[([A-Z][\w.]*)\]`)                         // a link in a Go doc comment
)

// nameBreaks returns a line for each Go name that the release's user docs mention, and that today's
// packages lack.
func nameBreaks(ctx context.Context, released, today *tree) (breaks []string, err error) {
	mentions, err := mentionedNames(released.dir)
	if err != nil {
		return nil, err
	}
	were, err := exportedNames(ctx, released.dir)
	if err != nil {
		return nil, err
	}
	are, err := exportedNames(ctx, today.dir)
	if err != nil {
		return nil, err
	}
	for _, name := range without(were, are) {
		// A mention may leave out the package, and then the type.
		for _, mention := range slices.Sorted(maps.Keys(mentions)) {
			if strings.HasSuffix("."+name, "."+mention) {
				breaks = append(breaks, fmt.Sprintf("Go name %s is gone, and %s shows %s", name, mentions[mention], mention))
			}
		}
	}
	return breaks, nil
}

// mentionedNames returns what may be Go names in the user docs of the source tree dir, each with a
// file that mentions it. That includes the package comments that the docs link to.
func mentionedNames(dir string) (map[string]string, error) {
	pages, err := userDocs(dir)
	if err != nil {
		return nil, err
	}
	mentions := make(map[string]string)
	for _, page := range slices.Sorted(maps.Keys(pages)) {
		for _, name := range submatches(codeSpan, pages[page]) {
			if strings.Contains(name, ".") || slices.Contains(goPages, page) {
				mentions[name] = page
			}
		}
	}
	for _, file := range linkedGoFiles(pages) {
		if path.Base(file) != "doc.go" {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			return nil, err
		}
		for _, name := range submatches(docLink, string(text)) {
			mentions[path.Base(path.Dir(file))+"."+name] = file
		}
	}
	return mentions, nil
}

// exportedNames lists the exported names of the documentedPackages in the source tree dir, in the
// forms package.Name and package.Type.Member.
func exportedNames(ctx context.Context, dir string) (names []string, err error) {
	loaded, err := packages.Load(&packages.Config{
		Context: ctx, Dir: dir, BuildFlags: []string{"-trimpath"},
		Mode: packages.NeedName | packages.NeedImports | packages.NeedExportFile | packages.NeedTypes,
	}, documentedPackages...)
	if err != nil {
		return nil, err
	}
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			return nil, fmt.Errorf("package %s in %s: %w", p.ID, dir, p.Errors[0])
		}
		for _, name := range p.Types.Scope().Names() {
			object := p.Types.Scope().Lookup(name)
			if !object.Exported() {
				continue
			}
			names = append(names, p.Name+"."+name)
			if _, isType := object.(*types.TypeName); isType {
				for _, member := range members(object.Type()) {
					names = append(names, p.Name+"."+name+"."+member)
				}
			}
		}
	}
	return names, nil
}

// members returns the names of a type's exported methods and fields, including promoted ones.
func members(t types.Type) (names []string) {
	receiver := t
	if !types.IsInterface(t) {
		receiver = types.NewPointer(t)
	}
	for method := range types.NewMethodSet(receiver).Methods() {
		if method.Obj().Exported() {
			names = append(names, method.Obj().Name())
		}
	}
	if s, ok := t.Underlying().(*types.Struct); ok {
		for field := range s.Fields() {
			if field.Exported() {
				names = append(names, field.Name())
			}
			if field.Embedded() {
				names = append(names, members(field.Type())...)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
