// Command compatible compares this checkout with a commit that was released, and fails for each
// thing that users rely on and that is gone or something else: the exported Go API, the protos,
// commands and flags, the fields of configuration files, HTTP routes, gRPC services and metrics.
// What was added passes.
//
//	go run ./compatible COMMIT
//
// It builds both versions and asks their binaries, as far as that is possible, in place of reading
// their sources. Last it lets a node of each form one cluster, as they do during an upgrade.
//
// A break that is meant is accepted in the file accepted.txt.
package main

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	breaks, err := run(ctx, os.Args[1:])
	stop()
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "compatible:", err)
		os.Exit(2)
	case len(breaks) > 0:
		fmt.Printf("\n%d breaks:\n\n%s\n\n", len(breaks), strings.Join(breaks, "\n"))
		fmt.Println("Users rely on these: keep them, beside what is new. A break that is meant goes, as its line reads here,\n" +
			"into deploy/check/compatible/accepted.txt, with the reason.")
		os.Exit(1)
	}
	fmt.Println("compatible")
}

// run returns the breaks that are not accepted, since the commit that args name.
func run(ctx context.Context, args []string) (breaks []string, err error) {
	if len(args) != 1 {
		return nil, errors.New("usage: compatible COMMIT")
	}
	root, err := output(ctx, ".", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return nil, err
	}
	breaks, err = sinceCommit(ctx, strings.TrimSpace(root), args[0])
	return notAccepted(breaks), err
}

// sinceCommit returns what is broken in the checkout at root since a commit.
func sinceCommit(ctx context.Context, root, commit string) (breaks []string, err error) {
	scratch, err := os.MkdirTemp("", "compatible")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	dir, err := extract(ctx, root, commit)
	if err != nil {
		return nil, err
	}
	released, today := version{dir: dir, binary: filepath.Join(scratch, "released")}, version{dir: root, binary: filepath.Join(scratch, "today")}
	found, err := compare(ctx, released, today)
	if err != nil {
		return nil, err
	}
	fmt.Println("trying meters beside a released node") // compare also takes two versions without meters
	more, err := meters(ctx, released, today)
	return append(found, more...), err
}

// compare returns a line for each break between two versions. It builds their binaries.
func compare(ctx context.Context, released, today version) (breaks []string, err error) {
	for _, v := range []version{released, today} {
		if err := v.build(ctx); err != nil {
			return nil, err
		}
	}
	for _, part := range []struct {
		what   string
		breaks func(ctx context.Context, released, today version) ([]string, error)
	}{
		{"Go API", goAPI},
		{"protos", protos},
		{"commands and flags", commands},
		{"configuration files", files},
		{"routes, services and metrics", running},
		{"costs during an upgrade", costs},
	} {
		fmt.Println("comparing", part.what)
		found, err := part.breaks(ctx, released, today)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", part.what, err)
		}
		breaks = append(breaks, found...)
	}
	return breaks, nil
}

// A surface is what users see of one version: by its name, what each thing is.
type surface map[string]string

// breaks returns a line for each thing of s that is gone from today, or is something else there.
func (s surface) breaks(today surface) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		switch is, ok := today[name]; {
		case !ok:
			lines = append(lines, fmt.Sprintf("%s: is gone; it was %s", name, s[name]))
		case is != s[name]:
			lines = append(lines, fmt.Sprintf("%s: is %s; it was %s", name, is, s[name]))
		}
	}
	return lines
}

//go:embed accepted.txt
var accepted string

// notAccepted returns the breaks that accepted.txt does not list.
func notAccepted(breaks []string) []string {
	lines := strings.Split(accepted, "\n")
	return slices.DeleteFunc(breaks, func(b string) bool { return slices.Contains(lines, b) })
}

// output runs a program in dir and returns its output. An error has what it wrote to standard error.
func output(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	var said bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &said
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, bytes.TrimSpace(said.Bytes()))
	}
	return string(out), err
}
