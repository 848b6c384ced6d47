package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/program"
)

// A build has the programs of one version of Sluice.
type build struct {
	sluice string // nodes and gateway
	bench  string // this program with that version's Go packages: load generators and tables
}

// build sets b.today, and b.other if -before is set. It builds what is missing into b.dir.
func (b *bench) build(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	b.today = build{sluice: filepath.Join(b.dir, "sluice"), bench: self}
	if b.before != "" {
		if b.other, err = b.buildOther(ctx); err != nil {
			return fmt.Errorf("-before: %w", err)
		}
	}
	if b.binary != "" {
		b.today.sluice, err = exec.LookPath(b.binary)
		return err
	}
	root, err := program.Tree(ctx)
	if err != nil {
		return err
	}
	return program.BuildSluice(ctx, root, b.today.sluice, "-trimpath")
}

// buildOther returns the build that -before names. Of a checkout it builds sluice, and the bench of
// this tree against the checkout's packages. So both builds are measured by the same code, and use the same module versions.
func (b *bench) buildOther(ctx context.Context) (build, error) {
	path, err := filepath.Abs(b.before)
	if err != nil {
		return build{}, err
	}
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return build{sluice: path, bench: b.today.bench}, err
	}
	root, err := program.Tree(ctx)
	if err != nil {
		return build{}, err
	}
	other := build{sluice: filepath.Join(b.dir, "sluice-before"), bench: filepath.Join(b.dir, "bench-before")}
	source, modfile := filepath.Join(b.dir, "source-before"), filepath.Join(b.dir, "go.mod")
	if err := program.OldSource(ctx, root, path, source); err != nil {
		return other, err
	}
	for _, line := range [][]string{
		{"cp", "go.mod", "go.sum", b.dir},
		{"go", "mod", "edit", "-replace", "github.com/overten/sluice=" + source, modfile},
		{"go", "build", "-mod=mod", "-modfile", modfile, "-o", other.bench, "./cmd/bench"},
	} {
		cmd := exec.CommandContext(ctx, line[0], line[1:]...)
		cmd.Dir = filepath.Join(root, "bench")
		if _, err := process.Output(cmd); err != nil {
			return other, err
		}
	}
	return other, program.BuildSluice(ctx, source, other.sluice, "-trimpath") // so that the cache serves it in any directory
}
