package main

import (
	"context"
	_ "embed"
	"fmt"
	"go/types"
	"os"
	"path/filepath"
	"sync"
)

// A tree is the source of one version. It is built and loaded at most once, however many versions
// it is compared with.
type tree struct {
	dir     string
	binary  func() (string, error)                    // returns the path of its sluice
	api     func() (map[string]*types.Package, error) // see load
	options func() ([]string, error)                  // see listOptions
}

// newTree returns the version whose source is in dir. Its binary will be below the folder scratch.
func newTree(ctx context.Context, dir, scratch string) *tree {
	modFlag := "-mod=mod" // oldsource updates only the root module's requirements, so Go may have to update the others
	if dir == checkout {
		modFlag = "-mod=readonly"
	}
	t := &tree{dir: dir}
	t.binary = sync.OnceValues(func() (string, error) { return build(ctx, dir, scratch) })
	t.api = sync.OnceValues(func() (map[string]*types.Package, error) { return load(ctx, dir, modFlag) })
	t.options = sync.OnceValues(func() ([]string, error) { return listOptions(ctx, t, scratch) })
	return t
}

//go:embed _commands.go
var printCommands []byte

// build builds sluice from the folder sources, with _commands.go added, and returns the path of the binary. It writes only to
// the folder scratch. With -trimpath, Go's cache serves the same sources in any folder.
func build(ctx context.Context, sources, scratch string) (binary string, err error) {
	if scratch, err = os.MkdirTemp(scratch, "build"); err != nil {
		return "", err
	}
	binary, added, overlay := filepath.Join(scratch, "sluice"), filepath.Join(scratch, "commands.go"), filepath.Join(scratch, "overlay.json")
	if err := os.WriteFile(added, printCommands, 0o644); err != nil {
		return "", err
	}
	if err := os.WriteFile(overlay, fmt.Appendf(nil, `{"Replace": {"cmd/sluice/printcommands.go": %q}}`, added), 0o644); err != nil {
		return "", err
	}
	_, err = output(ctx, sources, "go", "build", "-trimpath", "-buildvcs=false", "-pgo=off", "-overlay", overlay, "-o", binary, "./cmd/sluice")
	return binary, err
}
