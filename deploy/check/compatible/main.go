// Command compatible fails for each thing that users of a released commit rely on and that this checkout has removed or
// changed. Additions pass, and the exported Go names that are new since the latest release are printed.
// Breaks that are listed in accepted.txt pass too. CONTRIBUTING.md says which are acceptable.
// Run it in deploy/check:
//
//	go run ./compatible COMMIT [EARLIER...]
//	go run ./compatible -record COMMIT
//
// COMMIT is the latest release, and EARLIER are the releases before it. Each is compared with this checkout.
//
// apidiff compares the Go API of every importable package, and buf the protos. The file COMMIT.txt lists what the released binary
// has: commands, flags, configuration files, routes, gRPC services and metrics. Today's binary must have every line of it.
// -record writes that file. Finally, today's node must work with the release's data directory and command line.
package main

import (
	"bytes"
	"cmp"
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
	if flag.NArg() == 0 || *record && flag.NArg() > 1 {
		log.Fatal("usage: compatible COMMIT [EARLIER...] | compatible -record COMMIT")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, flag.Args(), *record)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

// checkout is the root of today's sources, seen from deploy/check.
const checkout = "../.."

// run compares this checkout with commits, of which the first is the latest release, and returns the breaks as an error.
// With record it only writes their lists.
func run(ctx context.Context, commits []string, record bool) error {
	scratch, err := os.MkdirTemp("", "released")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	today := newTree(ctx, checkout, scratch)
	var latest *tree
	for _, commit := range slices.Compact(commits) {
		released := newTree(ctx, filepath.Join(scratch, commit), scratch)
		latest = cmp.Or(latest, released)
		if err := extract(ctx, checkout, commit, released.dir); err != nil {
			return err
		}
		if record {
			err = writeList(ctx, commit, released)
		} else {
			err = check(ctx, commit, released, latest, today)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func listFile(commit string) string { return filepath.Join("compatible", commit+".txt") }

func writeList(ctx context.Context, commit string, released *tree) error {
	lines, err := list(ctx, released.dir, released)
	if err != nil {
		return err
	}
	return os.WriteFile(listFile(commit), []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}

// check compares today with released, which is the version of commit. latest is the latest release.
func check(ctx context.Context, commit string, released, latest, today *tree) error {
	recorded, err := readLines(listFile(commit))
	if err != nil {
		return fmt.Errorf("%w; make compatible-list BASE=%s writes it", err, commit)
	}
	accepted, err := readLines("compatible/accepted.txt")
	if err != nil {
		return err
	}
	if released != latest {
		permanent, err := permanentBreaks(released, latest)
		if err != nil {
			return err
		}
		for _, line := range permanent {
			fmt.Printf("changed by a release after %s: %s\n", commit, line)
		}
		accepted = append(accepted, permanent...)
	}
	found, err := compare(ctx, released, today, recorded)
	if err != nil {
		return err
	}
	if released == latest {
		printAdded(commit, found.added)
	}
	inUpgrade, err := upgradeBreaks(ctx, released, today)
	if err != nil {
		inUpgrade = []string{"the upgrade of a node failed: " + err.Error()}
	}
	if breaks := without(append(found.breaks, inUpgrade...), accepted); len(breaks) > 0 {
		return fmt.Errorf("%s\n\nThese have changed since %s. Keep what its docs show, and add the other lines to compatible/accepted.txt", strings.Join(breaks, "\n"), commit)
	}
	fmt.Println("compatible with", commit)
	return nil
}

// printAdded lists the new exported names, so that their author can still make them private.
func printAdded(commit string, added []string) {
	if len(added) > 0 {
		fmt.Printf("%s\n\nThese %d exported names are new since %s. "+
			"Move those that users don't need to an internal package.\n", strings.Join(added, "\n"), len(added), commit)
	}
}

// compare compares two versions. recorded is the list of the released binary.
func compare(ctx context.Context, released, today *tree, recorded []string) (changes, error) {
	c, err := goChanges(released, today)
	if err != nil {
		return c, err
	}
	inProtos, err := protoBreaks(ctx, released.dir, today.dir)
	if err != nil {
		return c, err
	}
	lines, err := list(ctx, released.dir, today)
	if err != nil {
		return c, err
	}
	c.breaks = append(c.breaks, inProtos...)
	for _, line := range without(recorded, lines) {
		c.breaks = append(c.breaks, "gone or changed: "+line)
	}
	return c, nil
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
