package main

import (
	"context"
	"regexp"
)

// position is the line and column in a message of buf. Other changes move them, so accepted.txt has none.
var position = regexp.MustCompile(`:\d+:\d+:`)

// protoBreaks returns a line for each change of the protos that buf.yaml forbids. The
// Makefile puts buf in PATH.
func protoBreaks(ctx context.Context, released, today *tree) ([]string, error) {
	found, err := output(ctx, today.dir, "buf", "breaking", "--against", released.dir)
	if found == "" { // buf also fails when it has printed breaks
		return nil, err
	}
	return splitLines(position.ReplaceAllString(found, ": ")), nil
}
