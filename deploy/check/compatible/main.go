// Command compatible fails for each thing that users of a released commit rely on and that this checkout has removed or
// changed. Additions pass. So would breaks listed in accepted.txt, but that file must stay empty.
// Run it in deploy/check:
//
//	go run ./compatible [-record] COMMIT
//
// apidiff compares the exported Go API, and buf the protos. For the rest, the file COMMIT.txt lists what the released binary
// has: commands, flags, configuration files, routes, gRPC services and metrics. Today's binary must have every line of it.
// -record writes that file.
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

// run compares this checkout with a commit, and returns the breaks as an error. With record it only writes the commit's list.
func run(ctx context.Context, commit string, record bool) error {
	const root = "../.."
	released, err := os.MkdirTemp("", "released")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(released) }()
	if err := extract(ctx, root, commit, released); err != nil {
		return err
	}
	listFile := filepath.Join("compatible", commit+".txt")
	if record {
		lines, err := list(ctx, released, released)
		if err != nil {
			return err
		}
		return os.WriteFile(listFile, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
	}
	recorded, err := readLines(listFile)
	if err != nil {
		return fmt.Errorf("%w; make compatible-list BASE=%s writes it", err, commit)
	}
	accepted, err := readLines("compatible/accepted.txt")
	if err != nil {
		return err
	}
	breaks, err := compare(ctx, released, root, recorded)
	if err != nil {
		return err
	}
	if breaks = without(breaks, accepted); len(breaks) > 0 {
		return fmt.Errorf("%s\n\nUsers of %s rely on these. Keep them, and add what is new next to them", strings.Join(breaks, "\n"), commit)
	}
	fmt.Println("compatible with", commit)
	return nil
}

// compare returns a line for each break between the sources in the folders released and today. recorded is the list of the
// released binary.
func compare(ctx context.Context, released, today string, recorded []string) (breaks []string, err error) {
	inGo, err := goBreaks(ctx, released, today)
	if err != nil {
		return nil, err
	}
	inProtos, err := protoBreaks(ctx, released, today)
	if err != nil {
		return nil, err
	}
	lines, err := list(ctx, released, today)
	if err != nil {
		return nil, err
	}
	breaks = slices.Concat(inGo, inProtos)
	for _, line := range without(recorded, lines) {
		breaks = append(breaks, "gone or changed: "+line)
	}
	return breaks, nil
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
