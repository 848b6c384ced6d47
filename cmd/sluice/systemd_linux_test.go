package main

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/servecmd"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testwait"
)

const (
	acceptedPolicy = "tiers: {std: {windows: [{limit: 10}]}}"
	rejectedPolicy = "tiers: {std: {windows: [{limt: 20}]}}"
)

// A unit is the name of a systemd unit of the Debian package.
type unit string

const (
	nodeUnit    unit = "sluice"
	gatewayUnit unit = "sluice-gateway"
)

// setting returns the value of a setting in the unit's file.
func (u unit) setting(t *testing.T, name string) string {
	t.Helper()
	file, err := os.ReadFile("../../deploy/debian/" + string(u) + ".service")
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(`(?m)^` + name + `=(.*)$`).FindSubmatch(file)
	if match == nil {
		t.Fatalf("the unit has no %s", name)
	}
	return string(match[1])
}

// execReload runs the unit's ExecReload for the process pid.
func (u unit) execReload(t *testing.T, pid int) (code int, stderr string) {
	t.Helper()
	t.Setenv("MAINPID", strconv.Itoa(pid))
	code, _, stderr = command(t, "", strings.Fields(os.ExpandEnv(u.setting(t, "ExecReload")))[1:]...)
	return code, stderr
}

// start starts the unit's command as systemd does for Type=notify, and returns the socket on which systemd would listen.
func (u unit) start(t *testing.T, flags ...string) (*exec.Cmd, *net.UnixConn) {
	t.Helper()
	if got := u.setting(t, "Type"); got != "notify" {
		t.Fatalf("the unit has Type=%s, so systemd does not wait for the node", got)
	}
	address := &net.UnixAddr{Net: "unixgram", Name: "@" + t.TempDir()}
	systemd, err := net.ListenUnixgram(address.Net, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { systemd.Close() })
	if err := systemd.SetReadDeadline(time.Now().Add(testwait.Deadline)); err != nil {
		t.Fatal(err)
	}
	node := process(t, append(services(t)[strings.Fields(u.setting(t, "ExecStart"))[1]], flags...)...)
	node.Env = append(node.Env, "NOTIFY_SOCKET="+address.Name)
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Wait() })
	return node, systemd
}

// expectDatagram fails the test unless the next message on conn is want.
func expectDatagram(t *testing.T, conn *net.UnixConn, want string) {
	t.Helper()
	message := make([]byte, 100)
	n, err := conn.Read(message)
	if got := string(message[:n]); err != nil || got != want {
		t.Fatalf("systemd got %q (%v), want %q", got, err, want)
	}
}

// expectReady fails the test unless the node reports that it has started and is the unit's main process.
func expectReady(t *testing.T, systemd *net.UnixConn, node *exec.Cmd) {
	t.Helper()
	expectDatagram(t, systemd, "READY=1\nMAINPID="+strconv.Itoa(node.Process.Pid))
}

func tempFile(t *testing.T, name, content string) string {
	t.Helper()
	return pkitest.Write(t, filepath.Join(t.TempDir(), name), []byte(content))
}

func TestStartDoesNotWaitForOtherNodes(t *testing.T) {
	t.Parallel()
	absent := listenOnLoopback(t)
	node, systemd := nodeUnit.start(t, "--join", absent, "--min-members", "3", "--bootstrap-after", "1h")
	expectReady(t, systemd, node)
}

// listenOnLoopback returns the address of a port that the test holds and never serves.
func listenOnLoopback(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener.Addr().String()
}

func TestAFailedStartIsNotReportedAsStarted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		unit        unit
		flag, value string
	}{
		"policy":               {nodeUnit, "--policy", tempFile(t, "policy.yaml", rejectedPolicy)},
		"port":                 {nodeUnit, "--metrics", listenOnLoopback(t)},
		"gateway's port":       {gatewayUnit, "--admin", listenOnLoopback(t)},
		"gateway's access log": {gatewayUnit, "--access-log", filepath.Join(t.TempDir(), "absent", "access.log")},
	} {
		t.Run(name, func(t *testing.T) {
			node, systemd := c.unit.start(t, c.flag, c.value)
			if err := node.Wait(); node.ProcessState.ExitCode() != cli.ExitFailed {
				t.Fatalf("the node ended with %v", err)
			}
			if _, err := systemd.WriteTo([]byte("nothing before this"), systemd.LocalAddr()); err != nil {
				t.Fatal(err)
			}
			expectDatagram(t, systemd, "nothing before this")
		})
	}
}

func TestReloadFailsWhileTheNodeRejectsAFile(t *testing.T) {
	const rules = "domain: api\ndescriptors:\n- {key: user, rate_limit: {unit: minute, requests_per_unit: 5}}\n"
	policyFile, rulesFile := tempFile(t, "policy.yaml", acceptedPolicy), tempFile(t, "rules.yaml", rules)
	tokenFile, pair := tempFile(t, "tokens", strings.Repeat("t", 32)), pkitest.New(t, "operators").Issue("node")
	node, systemd := nodeUnit.start(t, "--policy", policyFile, "--envoy-config", rulesFile,
		"--admin-token-file", tokenFile, "--admin-tls-cert", pair.Cert, "--admin-tls-key", pair.Key)
	expectReady(t, systemd, node)

	nodeUnit.checkReloads(t, node.Process.Pid, []brokenFile{
		{"invalid policy", policyFile, rejectedPolicy, "limt"},
		{"empty policy", policyFile, "", policyFile},
		{"missing policy", policyFile, deleted, policyFile},
		{"one invalid rule", rulesFile, rules + "- {key: path, rate_limit: {unit: eon, requests_per_unit: 5}}\n", "eon"},
		{"missing rules", rulesFile, deleted, rulesFile},
		{"invalid certificate", pair.Cert, "not PEM", pair.Cert},
		{"no token", tokenFile, "", tokenFile},
	})
}

func TestReloadFailsWhileTheGatewayRejectsAFile(t *testing.T) {
	const lookup = "\nkey_lookup: {url: 'http://127.0.0.1:1/keys', token_file: lookup.token}"
	token := strings.Repeat("t", 32)
	policyFile := tempFile(t, "policy.yaml", acceptedPolicy+lookup)
	lookupToken := pkitest.Write(t, filepath.Join(filepath.Dir(policyFile), "lookup.token"), []byte(token))
	config := tempFile(t, "gateway.yaml", "anonymous: {tier: std}\nlimiter: "+listenOnLoopback(t)+"\npolicy: "+policyFile)
	ca, nodeToken, adminToken := pkitest.New(t, "nodes"), tempFile(t, "token", token), tempFile(t, "tokens", token)
	pair := pkitest.New(t, "public").Issue("api")
	gateway, systemd := gatewayUnit.start(t, "--config", config, "--tls-ca", ca.File, "--token-file", nodeToken,
		"--listen-tls-cert", pair.Cert, "--listen-tls-key", pair.Key, "--admin", "127.0.0.1:0", "--admin-token-file", adminToken)
	expectReady(t, systemd, gateway)

	gatewayUnit.checkReloads(t, gateway.Process.Pid, []brokenFile{
		{"invalid configuration", config, "rutes: []", "rutes"},
		{"empty configuration", config, "", config},
		{"invalid policy", policyFile, rejectedPolicy, "limt"},
		{"missing policy", policyFile, deleted, policyFile},
		{"missing lookup token", lookupToken, deleted, lookupToken},
		{"invalid certificate", pair.Cert, "not PEM", pair.Cert},
		{"invalid CA of the nodes", ca.File, "not PEM", ca.File},
		{"no token for the nodes", nodeToken, "", nodeToken},
		{"no admin token", adminToken, "", adminToken},
	})
}

// A brokenFile is content that a reload must reject with an error that contains reason.
type brokenFile struct{ name, path, content, reason string }

// deleted is the content of a brokenFile that doesn't exist.
const deleted = "(deleted)"

// checkReloads breaks and repairs each file, and checks what the unit's reload of the process pid reports.
func (u unit) checkReloads(t *testing.T, pid int, files []brokenFile) {
	for _, c := range files {
		t.Run(c.name, func(t *testing.T) {
			good, err := os.ReadFile(c.path)
			if err != nil {
				t.Fatal(err)
			}
			pkitest.Write(t, c.path, []byte(c.content))
			if c.content == deleted {
				if err := os.Remove(c.path); err != nil {
					t.Fatal(err)
				}
			}
			for _, attempt := range []string{"first", "second"} {
				if code, stderr := u.execReload(t, pid); code != cli.ExitFailed || !strings.Contains(stderr, c.reason) {
					t.Errorf("the %s reload exits with %d and prints %q, want a failure that names %s", attempt, code, stderr, c.reason)
				}
			}
			pkitest.Write(t, c.path, good)
			if code, stderr := u.execReload(t, pid); code != 0 || stderr != "" {
				t.Errorf("after the repair the reload exits with %d and prints %q", code, stderr)
			}
		})
	}
}

// The admin port must not share a CA with the gateways' ports. That holds before and after this reload, but not halfway through.
func TestReloadMovesACABetweenPorts(t *testing.T) {
	first, second, third := pkitest.New(t, "first"), pkitest.New(t, "second"), pkitest.New(t, "third")
	gatewayCA, adminCA, pair := tempFile(t, "gateways.pem", ""), tempFile(t, "admin.pem", ""), first.Issue("node")
	pkitest.Copy(t, gatewayCA, first.File)
	pkitest.Copy(t, adminCA, second.File)
	node, systemd := nodeUnit.start(t, "--tls-cert", pair.Cert, "--tls-key", pair.Key, "--tls-ca", gatewayCA,
		"--admin-tls-cert", pair.Cert, "--admin-tls-key", pair.Key, "--admin-tls-ca", adminCA)
	expectReady(t, systemd, node)
	pkitest.Copy(t, gatewayCA, second.File)
	pkitest.Copy(t, adminCA, third.File)
	if code, stderr := nodeUnit.execReload(t, node.Process.Pid); code != 0 {
		t.Errorf("the reload exits with %d: %s", code, stderr)
	}
}

func TestReloadOfANodeWithoutFiles(t *testing.T) {
	node, systemd := nodeUnit.start(t, "--admin=")
	expectReady(t, systemd, node)
	t.Setenv("SLUICE_POLICY", tempFile(t, "policy.yaml", rejectedPolicy)) // as if added to the settings after the start
	if code, stderr := nodeUnit.execReload(t, node.Process.Pid); code != 0 || stderr != "" {
		t.Errorf("the reload exits with %d and prints %q", code, stderr)
	}
}

// The test's own process stands in for the node.
func TestReloadOfANodeWithoutItsSocket(t *testing.T) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	for _, c := range []struct {
		variable, content string
		want              int
	}{
		{"SLUICE_POLICY", acceptedPolicy, 0}, {"SLUICE_POLICY", rejectedPolicy, cli.ExitFailed},
		{"SLUICE_CONFIG", "fail: open", 0}, {"SLUICE_CONFIG", "fail: often", cli.ExitFailed},
	} {
		t.Setenv(c.variable, tempFile(t, "file.yaml", c.content))
		if code, stderr := nodeUnit.execReload(t, os.Getpid()); code != c.want {
			t.Errorf("%s: the reload exits with %d, want %d: %s", c.content, code, c.want, stderr)
		}
		select {
		case <-hangups:
		case <-time.After(testwait.Deadline):
			t.Fatal("the node got no SIGHUP")
		}
	}
}

// The test holds the socket of its own child, which stands in for the node and ends on SIGHUP.
func TestReloadWhenAnotherProcessHasTheSocket(t *testing.T) {
	node := exec.CommandContext(t.Context(), "cat")
	input, err := node.StdinPipe()
	if err = errors.Join(err, node.Start()); err != nil {
		t.Fatal(err)
	}
	listener, err := net.ListenUnix("unix", servecmd.ReloadAddress(node.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if code, _, stderr := command(t, "", "reload", "--pid", strconv.Itoa(node.Process.Pid)); code != cli.ExitFailed {
		t.Errorf("without systemd the reload exits with %d: %s", code, stderr)
	}
	if code, stderr := nodeUnit.execReload(t, node.Process.Pid); code != 0 || !strings.Contains(stderr, "another process") {
		t.Errorf("the reload exits with %d and prints %q", code, stderr)
	}
	if err := errors.Join(input.Close(), node.Wait()); node.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGHUP {
		t.Errorf("the node got no SIGHUP, and ended with %v", err)
	}
}

func TestReloadDoesNotSignalAMistypedProcess(t *testing.T) {
	t.Parallel()
	other := exec.CommandContext(t.Context(), "cat")
	input, err := other.StdinPipe()
	if err = errors.Join(err, other.Start()); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := command(t, "", "reload", "--pid", strconv.Itoa(other.Process.Pid)); code != cli.ExitFailed {
		t.Errorf("the reload exits with %d: %s", code, stderr)
	}
	if err := errors.Join(input.Close(), other.Wait()); err != nil {
		t.Errorf("the other process: %v", err)
	}
}
