//go:build gateways

package gateways_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// A process is a node in a process of its own, that can be killed and frozen.
type process struct {
	t     *testing.T
	args  []string // of the command sluice
	log   *os.File
	cmd   *exec.Cmd
	admin string
}

// sluiceBinary returns the path of the program that make test-gateways has built.
func sluiceBinary(t *testing.T) string {
	t.Helper()
	return builtFile(t, "bin/clients/sluice", "bin/clients/sluice")
}

// startProcesses starts a cluster of three nodes with the built-in policy, and returns where gateways reach them.
func startProcesses(t *testing.T) (nodes [3]*process, s setup) {
	t.Helper()
	folder := t.TempDir()
	sluice := sluiceBinary(t)
	secret := filepath.Join(folder, "key")
	if err := os.WriteFile(secret, []byte("the secret of this test's cluster"), 0o600); err != nil {
		t.Fatal(err)
	}
	var gossip [3]string
	for i := range gossip {
		gossip[i] = freeAddress(t)
	}
	for i := range nodes {
		name := fmt.Sprint("node-", i+1)
		log, err := os.Create(filepath.Join(folder, name+".log"))
		if err != nil {
			t.Fatal(err)
		}
		s.grpc[i], s.http[i] = freeAddress(t), freeAddress(t)
		n := &process{t: t, log: log, admin: freeAddress(t)}
		n.args = []string{
			sluice, "serve", "--name", name, "--join", strings.Join(gossip[:], ","), "--key-file", secret, "--gossip", gossip[i],
			"--peer", freeAddress(t), "--admin", n.admin, "--grpc", s.grpc[i], "--http", s.http[i],
		}
		nodes[i] = n
		n.start()
		t.Cleanup(n.end)
	}
	for _, n := range nodes {
		n.waitUntilReady()
	}
	return nodes, s
}

func (n *process) start() {
	n.cmd = exec.Command(n.args[0], n.args[1:]...)
	n.cmd.Stdout, n.cmd.Stderr = n.log, n.log
	n.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	n.cmd.Env = environment()
	if err := n.cmd.Start(); err != nil {
		n.t.Error(err)
	}
}

// environment returns this process's, without settings of Sluice.
func environment() (env []string) {
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "SLUICE") {
			env = append(env, variable)
		}
	}
	return env
}

func (n *process) signal(s syscall.Signal) {
	if err := n.cmd.Process.Signal(s); err != nil {
		n.t.Error(err)
	}
}

// stop sends a signal that ends the node, and waits until it has ended.
func (n *process) stop(s syscall.Signal) {
	n.signal(s)
	_ = n.cmd.Wait()
}

func (n *process) end() {
	if n.cmd.ProcessState == nil {
		n.stop(syscall.SIGKILL)
	}
	n.log.Close()
	if n.t.Failed() {
		log, _ := os.ReadFile(n.log.Name())
		n.t.Logf("%s: %s", filepath.Base(n.log.Name()), log)
	}
}

func (n *process) waitUntilReady() {
	n.t.Helper()
	testwait.Until(n.t, n.admin+" is ready", func() bool {
		resp, err := http.Get("http://" + n.admin + "/readyz")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
}
