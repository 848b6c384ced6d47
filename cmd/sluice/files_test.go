package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/internal/configfile/textfile"
)

// Each command checks the files of all its flags for certificates, keys and tokens before it opens a port or connects.
func TestCommandsNameTheFlagOfAFile(t *testing.T) {
	t.Parallel()
	wrong := filepath.Join(clitest.UserFiles(t), "policy.yaml")
	node := []string{"serve", "--name=a", "--max-keys=1000", "--grpc=127.0.0.1:0", "--http=127.0.0.1:0", "--peer=127.0.0.1:0", "--gossip=127.0.0.1:0", "--admin=127.0.0.1:0"}
	gateway := []string{"gateway", "--upstream=http://127.0.0.1:1", "--listen=127.0.0.1:0", "--admin=127.0.0.1:0"}
	for _, c := range []struct {
		command, flags []string
	}{
		{node, []string{"tls-ca", "tls-cert", "tls-key", "peer-tls-ca", "peer-tls-cert", "peer-tls-key", "admin-tls-ca", "admin-tls-cert", "admin-tls-key", "grpc-token-file", "http-token-file", "admin-token-file"}},
		{gateway, []string{"tls-ca", "tls-cert", "tls-key", "token-file", "listen-tls-cert", "listen-tls-key", "admin-tls-ca", "admin-tls-cert", "admin-tls-key", "admin-token-file"}},
		{[]string{"check", "--addr=127.0.0.1:1", "--key=k"}, []string{"tls-ca", "tls-cert", "tls-key", "token-file"}},
		{[]string{"release", "--addr=127.0.0.1:1", "--lease-id=a"}, []string{"tls-ca", "tls-cert", "tls-key", "token-file"}},
		{[]string{"status", "--admin=127.0.0.1:1"}, []string{"admin-tls-ca", "admin-tls-cert", "admin-tls-key", "admin-token-file"}},
	} {
		for _, flag := range c.flags {
			code, _, stderr := command(t, "", append(c.command[:len(c.command):len(c.command)], "--"+flag, wrong)...)
			if want := "--" + flag + ": " + wrong + ": this seems to be " + textfile.Policy; code == 0 || !strings.Contains(stderr, want) {
				t.Errorf("%s --%s: %d %s", c.command[0], flag, code, stderr)
			}
		}
	}
	// Flags that need another.
	for want, flag := range map[string]string{
		"--admin-tls-ca: is missing: --admin-allow needs a CA to verify client certificates": "--admin-allow=ops.example",
		"--admin-tls-cert: is missing: --admin-tls-ca also needs a server certificate":       "--admin-tls-ca=" + wrong,
	} {
		for _, service := range [][]string{node, gateway} {
			if _, _, stderr := command(t, "", append(service[:len(service):len(service)], flag)...); !strings.Contains(stderr, want) {
				t.Errorf("%s %s: %s", service[0], flag, stderr)
			}
		}
	}
	for flag, want := range map[string]string{
		"--tls-cert": "--tls-key: is missing: --tls-cert needs its private key", "--tls-key": "--tls-cert: is missing: --tls-key needs its certificate",
	} {
		if _, _, stderr := command(t, "", "check", "--addr=127.0.0.1:1", "--key=k", flag, wrong); !strings.Contains(stderr, want) {
			t.Errorf("%s alone: %s", flag, stderr)
		}
	}
}

// A file that a variable names is not on the command line, so the error names the variable.
func TestErrorsNameTheVariableOfAFile(t *testing.T) {
	t.Setenv("SLUICE_POLICY", "/no/such/policy.yaml")
	if _, _, stderr := command(t, "", "serve", "--max-keys=1000", "--grpc=127.0.0.1:0", "--http=", "--peer=127.0.0.1:0", "--gossip=127.0.0.1:0", "--admin="); !strings.HasSuffix(stderr, "no such file or directory (SLUICE_POLICY sets --policy)\n") {
		t.Error(stderr)
	}
}
