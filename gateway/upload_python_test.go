//go:build python

package gateway_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/overten/sluice/client"
)

// Python's standard library gets the refusal of a long upload. It needs python3 and fails without it.
func TestPythonUpload(t *testing.T) {
	r := newRig(t, setup{network: loopback{}})
	if _, err := r.client.Check(t.Context(), client.CheckRequest{Key: enterprise, Cost: client.Cost(600)}); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ key, size, want string }{
		{enterprise, "1000", "429"}, {enterprise, "4000000", "429"}, {free, "60000000", "413 -"}, {suspended, "5000000", "403 -"},
	} {
		out, err := exec.CommandContext(t.Context(), "python3", "../client/httplimit/testdata/upload.py", r.url, "Bearer "+test.key, test.size).CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || !strings.HasPrefix(got, test.want) || got == "429 -" {
			t.Errorf("%s bytes: %v, %s, want %s", test.size, err, got, test.want)
		}
	}
}
