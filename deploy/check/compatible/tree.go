package main

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"sync"
)

// A tree is the source of one version.
type tree struct {
	dir    string
	binary func() (string, error) // builds its sluice on the first call, and returns the path
}

// newTree returns the version whose source is in dir. Its binary will be below the folder scratch.
func newTree(ctx context.Context, dir, scratch string) *tree {
	return &tree{dir, sync.OnceValues(func() (string, error) { return build(ctx, dir, scratch) })}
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
