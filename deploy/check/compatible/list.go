package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// listBreaks returns a comparison that reports the lines of the release's list that today's list lacks.
func listBreaks(recorded []string) comparison {
	return func(ctx context.Context, released, today *tree) (breaks []string, err error) {
		lines, err := list(ctx, released.dir, today)
		if err != nil {
			return nil, err
		}
		for _, line := range without(recorded, lines) {
			breaks = append(breaks, "gone or changed: "+line)
		}
		return breaks, nil
	}
}

// list returns a line for each thing that the binary of t offers, sorted. The folder released has
// the released sources, which supply the configuration files and the routes to try.
func list(ctx context.Context, released string, t *tree) ([]string, error) {
	scratch, err := os.MkdirTemp("", "compatible")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	binary, err := t.binary()
	if err != nil {
		return nil, err
	}
	options, err := listOptions(ctx, binary, scratch)
	if err != nil {
		return nil, err
	}
	served, err := listNode(ctx, binary, released, scratch)
	if err != nil {
		return nil, err
	}
	lines := slices.Concat(options, served, listFiles(ctx, binary, released))
	slices.Sort(lines)
	return slices.Compact(lines), ctx.Err()
}

// listOptions returns a line for each command, flag and configuration field of a binary.
func listOptions(ctx context.Context, binary, scratch string) ([]string, error) {
	commands, err := output(ctx, scratch, binary, "print-commands")
	if err != nil {
		return nil, err
	}
	return slices.Concat(splitLines(commands), listFields(ctx, binary, "policy", scratch), listFields(ctx, binary, "gateway", scratch)), nil
}

// fingerprint is the hash of a policy's meaning, as sluice policy check and sluice gateway check print it.
var fingerprint = regexp.MustCompile(`\b[0-9a-f]{16}\b`)

// listFiles returns a line for each policy and gateway file of the folder released that the binary accepts.
func listFiles(ctx context.Context, binary, released string) (lines []string) {
	for path, kind := range map[string]string{
		"docs/policy.yaml": "policy", "cmd/sluice/internal/demo/policy.yaml": "policy", "docs/gateway.yaml": "gateway",
	} {
		if out, err := output(ctx, released, binary, kind, "check", path); err == nil {
			lines = append(lines, fmt.Sprintf("file %s: loads, with the fingerprint %s", path, fingerprint.FindString(out)))
		}
	}
	return lines
}

// knownFields finds the known fields in the error about an unknown one.
var knownFields = regexp.MustCompile(`unknown field; the fields here are (.*)`)

// listFields returns a line for each field that a file of a kind, "policy" or "gateway", may have. It has the binary check
// files in the folder scratch with an unknown field at each place, and reads the known fields from the errors.
func listFields(ctx context.Context, binary, kind, scratch string) (lines []string) {
	refusal := func(text string) string {
		err := os.WriteFile(filepath.Join(scratch, "fields.yaml"), []byte(text), 0o644)
		if err == nil {
			_, err = output(ctx, scratch, binary, kind, "check", "fields.yaml")
		}
		return fmt.Sprint(err)
	}
	// The format document makes a whole file from the value at path.
	var visit func(path, document string)
	visit = func(path, document string) {
		for _, shape := range []string{"%s", "[%s]", "{any: %s}"} { // a mapping, a list of mappings, mappings by name
			shaped := fmt.Sprintf(document, shape)
			if known := knownFields.FindStringSubmatch(refusal(fmt.Sprintf(shaped, "{_: 0}"))); known != nil {
				for name := range strings.SplitSeq(known[1], ", ") {
					lines = append(lines, fmt.Sprintf("field of a %s file: %s%s", kind, path, name))
					visit(path+name+".", fmt.Sprintf(shaped, "{"+name+": %s}"))
				}
				return
			}
		}
	}
	visit("", "%s")
	return lines
}
