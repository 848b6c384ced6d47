//go:build java || python

package check_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/overten/sluice/server"
)

// startNode starts a node for the length of the test, and returns its address for HTTP.
func startNode(t *testing.T, change ...func(*server.Config)) string {
	t.Helper()
	c := server.Config{GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0", MaxKeys: 10, Log: slog.New(slog.DiscardHandler)}
	for _, f := range change {
		f(&c)
	}
	node, err := server.Start(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return node.HTTPAddr()
}
