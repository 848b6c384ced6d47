package gossip

import (
	"log/slog"
	"net"
	"syscall"
	"testing"

	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// Only a line of memberlist's log says that the port can accept no connection. The test takes all files from its process, so it runs alone.
func TestAPortWithoutFilesIsCounted(t *testing.T) {
	var log testlog.Log
	c := configOf("a")
	c.Log = log.Logger(slog.LevelInfo)
	g := start(t, realSockets, c)
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	dialer := net.Dialer{Control: func(string, string, syscall.RawConn) error { // its own socket is open by now
		return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max})
	}}
	conn, err := dialer.Dial("tcp", g.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	testwait.Until(t, "it is counted and logged", func() bool {
		return g.Refusals()["not_accepted"] > 0 && len(log.Lines("WARN", "too many open files")) == 1
	})
}
