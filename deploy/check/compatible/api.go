package main

import (
	"context"
	"fmt"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

const module = "github.com/overten/sluice/"

// public has the packages that users compile against, each with a regular expression for its public names. Empty means all
// exported names.
var public = map[string]string{
	"client": "", "client/clienttest": "", "client/httplimit": "",
	"limiter": "", "limiter/contract": "", "limiter/policy": "", "server": "",

	// These belong to the implementation, but server.Config is made of a few of their types.
	"cluster": "Config", "cluster/ownership": "Lost.*", "server/rpc": "Clock", "server/secure": "Port", "server/trace": "Config",
}

// goBreaks returns a line for each change of a public package, between the folders released and today, that can keep a user's
// code from compiling.
func goBreaks(ctx context.Context, released, today string) (breaks []string, err error) {
	was, err := load(ctx, released)
	if err != nil {
		return nil, err
	}
	is, err := load(ctx, today)
	if err != nil {
		return nil, err
	}
	for _, path := range slices.Sorted(maps.Keys(public)) {
		isPublic := regexp.MustCompile(`^\(?\*?(` + public[path] + `)\b`)
		for _, change := range apidiff.Changes(was[path], is[path]).Changes {
			if !change.Compatible && (public[path] == "" || isPublic.MatchString(change.Message)) {
				breaks = append(breaks, fmt.Sprintf("package %s: %s", path, change.Message))
			}
		}
	}
	return breaks, nil
}

// load returns the public packages of the module in dir, by their keys in public. A missing package is an error.
func load(ctx context.Context, dir string) (map[string]*types.Package, error) {
	var paths []string
	for path := range public {
		paths = append(paths, module+path)
	}
	found, err := packages.Load(&packages.Config{
		Context: ctx, Dir: dir, BuildFlags: []string{"-trimpath"},
		Mode: packages.NeedName | packages.NeedImports | packages.NeedExportFile | packages.NeedTypes,
	}, paths...)
	if err != nil {
		return nil, err
	}
	all := make(map[string]*types.Package)
	for _, p := range found {
		if len(p.Errors) > 0 {
			return nil, fmt.Errorf("package %s in %s: %w", p.ID, dir, p.Errors[0])
		}
		all[strings.TrimPrefix(p.PkgPath, module)] = p.Types
	}
	return all, nil
}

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
