// Package stacktest runs nodes, gateways and their callers on a network in memory, for end-to-end tests
// in a synctest bubble.
package stacktest

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/cluster/gossip/gossiptest"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/internal/testkit/testhook"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/server"
)

// A Stack is a cluster with the servers around it. They all stop when the test ends.
type Stack struct {
	T     *testing.T
	Dir   string // has the files of the nodes and the gateways
	Log   testlog.Log
	App   lookuptest.App // responds to key lookups, once a test serves it
	Nodes []*server.Node // nil if lost
	// ClientDialOptions are added to those of every Go client, including the gateways'.
	ClientDialOptions []grpc.DialOption

	network network
	reloads []func() // one for each gateway
}

// Main is the TestMain of a package that uses a Stack.
func Main(m *testing.M) {
	testhook.Partitions = partitions
	gossiptest.VerifyTestMain(m)
}

// New returns a Stack in which nothing runs yet. It must be called in a bubble.
func New(t *testing.T) *Stack {
	s := &Stack{T: t, Dir: t.TempDir()}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist and net/http leave timers behind
	return s
}

// Logger returns a logger that writes to s.Log.
func (s *Stack) Logger() *slog.Logger { return s.Log.Logger(slog.LevelInfo) }

// Write writes a file in s.Dir, and returns its path.
func (s *Stack) Write(name, text string) string {
	path := filepath.Join(s.Dir, name)
	s.Must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// Must ends the test if err is not nil.
func (s *Stack) Must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}
