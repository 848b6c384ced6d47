// Command compatible fails for each thing that users of the latest release rely on, and that this
// checkout has removed or changed. Run it in deploy/check, with buf in PATH:
//
//	go run ./compatible COMMIT
//	go run ./compatible -record COMMIT
//
// COMMIT is the release. The checks are:
//
//   - examples.go: The Go examples of the release's user docs compile and run with today's packages.
//   - names.go: The Go names that those docs mention still exist.
//   - protos.go: buf finds no breaking change.
//   - list.go: Today's binary has every command, flag, configuration field, route, gRPC service and
//     metric in the file COMMIT.txt. -record writes that file.
//   - upgrade.go: Today's node works with the release's data directory and command line.
//
// Breaks that are listed in accepted.txt pass. CONTRIBUTING.md says which are acceptable.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
)

func main() {
	log.SetFlags(0)
	record := flag.Bool("record", false, "write the list of what the binary of COMMIT has")
	flag.Parse()
	if flag.NArg() != 1 {
		log.Fatal("usage: compatible [-record] COMMIT")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, flag.Arg(0), *record)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

// checkout is the root of today's sources, seen from deploy/check.
const checkout = "../.."

// run compares this checkout with the release commit, and returns the breaks as an error. With record,
// it only writes the release's list.
func run(ctx context.Context, commit string, record bool) error {
	scratch, err := os.MkdirTemp("", "released")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	released := newTree(ctx, filepath.Join(scratch, "source"), scratch)
	if err := extract(ctx, checkout, commit, released.dir); err != nil {
		return err
	}
	if record {
		return writeList(ctx, commit, released)
	}
	return check(ctx, commit, released, newTree(ctx, checkout, scratch))
}

func listFile(commit string) string { return filepath.Join("compatible", commit+".txt") }

func writeList(ctx context.Context, commit string, released *tree) error {
	lines, err := list(ctx, released.dir, released)
	if err != nil {
		return err
	}
	return os.WriteFile(listFile(commit), []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}

// check compares today with released, which is the version of commit.
func check(ctx context.Context, commit string, released, today *tree) error {
	recorded, err := readLines(listFile(commit))
	if err != nil {
		return fmt.Errorf("%w; make compatible-list BASE=%s writes it", err, commit)
	}
	accepted, err := readLines("compatible/accepted.txt")
	if err != nil {
		return err
	}
	breaks, err := compare(ctx, released, today, exampleBreaks, nameBreaks, protoBreaks, listBreaks(recorded), upgradeBreaks)
	if breaks = without(breaks, accepted); len(breaks) > 0 {
		return errors.Join(err, fmt.Errorf("%s\n\nThese have changed since %s. Keep what its docs show, and add the other lines to compatible/accepted.txt",
			strings.Join(breaks, "\n"), commit))
	}
	if err == nil {
		fmt.Println("compatible with", commit)
	}
	return err
}

// A comparison returns a line for each break of one kind. An error means that it could not finish.
type comparison func(ctx context.Context, released, today *tree) ([]string, error)

// compare runs comparisons at the same time, and returns all their breaks and errors.
func compare(ctx context.Context, released, today *tree, comparisons ...comparison) ([]string, error) {
	// Build first, so that the comparisons don't each compile the same packages.
	for _, t := range []*tree{today, released} {
		if _, err := t.binary(); err != nil {
			return nil, err
		}
	}
	breaks, errs := make([][]string, len(comparisons)), make([]error, len(comparisons))
	var running sync.WaitGroup
	for i, c := range comparisons {
		running.Go(func() { breaks[i], errs[i] = c(ctx, released, today) })
	}
	running.Wait()
	return slices.Concat(breaks...), errors.Join(errs...)
}

// extract writes the source of a commit into dir. root is the root of this checkout.
func extract(ctx context.Context, root, commit, dir string) error {
	_, err := output(ctx, root, "deploy/check/oldsource", commit, dir)
	return err
}

// without returns the lines that are not among others.
func without(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(others, line) })
}

func readLines(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	return splitLines(string(text)), err
}

func splitLines(text string) []string { return strings.Split(strings.TrimSpace(text), "\n") }

// output runs a program in dir and returns its standard output, also if it fails. The error contains its standard error.
func output(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s: %w\n%s", cmd, err, bytes.TrimSpace(exit.Stderr))
	}
	return string(out), err
}
