package main

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// list builds the binary of the folder sources, and returns a line for each thing that it offers, sorted. The folder released
// has the released sources, which supply the configuration files and the routes to try.
func list(ctx context.Context, released, sources string) ([]string, error) {
	scratch, err := os.MkdirTemp("", "compatible")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	binary, err := build(ctx, sources, scratch)
	if err != nil {
		return nil, err
	}
	commands, err := output(ctx, scratch, binary, "print-commands")
	if err != nil {
		return nil, err
	}
	served, err := listNode(ctx, binary, released, scratch)
	if err != nil {
		return nil, err
	}
	lines := slices.Concat(splitLines(commands), served, listFiles(ctx, binary, released),
		listFields(ctx, binary, "policy", scratch), listFields(ctx, binary, "gateway", scratch))
	slices.Sort(lines)
	return slices.Compact(lines), ctx.Err()
}

//go:embed _commands.go
var printCommands []byte

// build builds sluice from the folder sources, with _commands.go added, and returns the path of the binary. It writes only to
// the folder scratch. With -trimpath, Go's cache serves the same sources in any folder.
func build(ctx context.Context, sources, scratch string) (binary string, err error) {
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
