package program

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/overten/sluice/bench/internal/process"
)

// Tree returns the root of the tree with the sources of sluice. The program must run in its folder bench.
func Tree(ctx context.Context) (string, error) {
	root, err := process.Output(exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/overten/sluice"))
	if err != nil {
		return "", fmt.Errorf("the tree was not found, run this in its folder bench: %w", err)
	}
	return root, nil
}

// BuildSluice builds sluice from the tree root to the file path, with further flags of go build.
func BuildSluice(ctx context.Context, root, path string, flags ...string) error {
	cmd := exec.CommandContext(ctx, "go", append(append([]string{"build", "-o", path}, flags...), "./cmd/sluice")...)
	cmd.Dir = root
	_, err := process.Output(cmd)
	return err
}

// OldSource copies another version's source into dir, so that it builds with the module versions of
// the tree root. from is a commit, or the absolute path of a checkout.
func OldSource(ctx context.Context, root, from, dir string) error {
	_, err := process.Output(exec.CommandContext(ctx, filepath.Join(root, "deploy", "check", "oldsource"), from, dir))
	return err
}
