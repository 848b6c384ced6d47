package main

import (
	"context"
	"errors"
	"fmt"
	gobuild "go/build"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// changes has a line for each difference between a release and today's sources.
type changes struct {
	breaks []string // that can keep a user's program from working
	added  []string // importable packages and exported Go names
}

// goChanges compares the importable packages of two versions.
func goChanges(released, today *tree) (c changes, err error) {
	was, err := released.api()
	if err != nil {
		return c, err
	}
	is, err := today.api()
	if err != nil {
		return c, err
	}
	all := maps.Clone(was)
	maps.Copy(all, is)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		c.addPackage(path, was[path], is[path])
	}
	return c, nil
}

// addPackage compares two versions of a package, of which one may be nil.
func (c *changes) addPackage(path string, was, is *types.Package) {
	prefix := "package " + strings.TrimPrefix(path, "github.com/overten/sluice/") + ": "
	if is == nil {
		c.breaks = append(c.breaks, prefix+"removed")
		return
	}
	if was == nil {
		c.added = append(c.added, prefix+"the package itself")
		was = types.NewPackage(path, is.Name())
	}
	for _, change := range apidiff.Changes(was, is).Changes {
		if !change.Compatible {
			c.breaks = append(c.breaks, prefix+change.Message)
		} else if name, ok := strings.CutSuffix(change.Message, ": added"); ok {
			c.added = append(c.added, prefix+name)
		}
	}
}

// permanentBreaks returns the breaks in Go between two releases that can't be undone without breaking the
// latest one. A removed name is not among them, because it can be added again.
func permanentBreaks(earlier, latest *tree) ([]string, error) {
	inGo, err := goChanges(earlier, latest)
	return slices.DeleteFunc(inGo.breaks, func(line string) bool { return strings.HasSuffix(line, ": removed") }), err
}

// load returns the importable packages of all modules under root, by import path.
func load(ctx context.Context, root, modFlag string) (map[string]*types.Package, error) {
	modules, err := importable(root)
	if err != nil {
		return nil, err
	}
	all := make(map[string]*types.Package)
	for module, dirs := range modules {
		found, err := packages.Load(&packages.Config{
			Context: ctx, Dir: module, BuildFlags: []string{"-trimpath", modFlag},
			Mode: packages.NeedName | packages.NeedImports | packages.NeedExportFile | packages.NeedTypes,
		}, dirs...)
		if err != nil {
			return nil, err
		}
		for _, p := range found {
			if len(p.Errors) > 0 {
				return nil, fmt.Errorf("package %s in %s: %w", p.ID, module, p.Errors[0])
			}
			all[p.PkgPath] = p.Types
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no importable packages", root)
	}
	return all, nil
}

// importable returns the folders of the packages that another module can import, by the folder of
// their module. It only reads files. Running go list would download the dependencies of modules that
// have nothing but commands, such as the other rate limiters in bench/peers.
func importable(root string) (map[string][]string, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	modules := make(map[string][]string)
	moduleOf := make(map[string]string)
	err = filepath.WalkDir(root, func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if dir != root && skipped.MatchString(entry.Name()) {
			return fs.SkipDir
		}
		module := moduleOf[filepath.Dir(dir)]
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			module = dir
		}
		moduleOf[dir] = module
		p, err := gobuild.ImportDir(dir, 0)
		if _, empty := errors.AsType[*gobuild.NoGoError](err); empty {
			return nil
		}
		if err == nil && !p.IsCommand() && len(p.GoFiles)+len(p.CgoFiles) > 0 {
			modules[module] = append(modules[module], dir)
		}
		return err
	})
	return modules, err
}

// skipped matches the folders that Go keeps private or ignores, and those with build output.
var skipped = regexp.MustCompile(`^(internal|testdata|vendor|[._].*|bin|node_modules)$`)

// position is the line and column in a message of buf. Other changes move them, so accepted.txt has none.
var position = regexp.MustCompile(`:\d+:\d+:`)

// protoBreaks returns a line for each change of the protos, between the folders released and today, that buf.yaml forbids.
func protoBreaks(ctx context.Context, released, today string) ([]string, error) {
	found, err := output(ctx, today, "go", "tool", "-modfile=tools.mod", "buf", "breaking", "--against", released)
	if found == "" { // buf also fails when it has printed breaks
		return nil, err
	}
	return splitLines(position.ReplaceAllString(found, ": ")), nil
}
