package main

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

func TestClusterDemoLeavesNoOrphansWhenKilled(t *testing.T) {
	t.Parallel()
	d := startClusterDemo(t)
	for _, node := range d.nodes {
		p, _ := os.FindProcess(node.PID)
		defer p.Kill()
	}
	signalTo(t, d.cmd, syscall.SIGKILL)
	for _, node := range d.nodes {
		testwait.Until(t, node.Name+" exits", func() bool {
			stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", node.PID))
			return err != nil || strings.Contains(string(stat), ") Z ") // a container's init may not reap it
		})
	}
}
