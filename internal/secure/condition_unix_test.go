//go:build unix

package secure

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"testing"
)

// A shell's <(command) is empty when it is read again.
func TestAPipeIsNotARejectedFile(t *testing.T) {
	const token = "a-token-that-comes-from-a-pipe"
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := w.WriteString(token); err != nil {
		t.Fatal(err)
	}
	w.Close()
	path := fmt.Sprintf("/dev/fd/%d", r.Fd())
	g, err := Open(Port{TokenFile: path}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := g.Reload(); err != nil || !g.Knows(token) {
		t.Errorf("reload: %v; the token is known: %v", err, g.Knows(token))
	}
	if faults := slices.Concat(g.Condition().Faults, Dialer{TokenFile: path}.Inspect("client").Faults); len(faults) > 0 {
		t.Errorf("faults: %v", faults)
	}
}
