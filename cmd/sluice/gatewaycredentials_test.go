package main

import (
	"errors"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testwait"
)

func TestStatusShowsAGatewayWithBadCredentials(t *testing.T) {
	t.Parallel()
	c := startTwoNodes(t)
	dir := t.TempDir()
	config := pkitest.Write(t, filepath.Join(dir, "gateway.yaml"), []byte("limiter: '"+c.addr+"'"))
	token := pkitest.Write(t, filepath.Join(dir, "token"), []byte("the-token-of-this-gateway"))
	expired := pkitest.New(t, "ca").IssueUntil(-time.Minute, "api.test")
	_, admin := gatewayAddresses(t, "--config", config, "--token-file", token, "--listen-tls-cert", expired.Cert, "--listen-tls-key", expired.Key)
	pkitest.Write(t, token, nil)
	want := regexp.MustCompile(`(?s)^not healthy: customers may be affected\. A certificate is invalid at .*for listen is not valid.*for limiter was rejected`)
	testwait.NoError(t, "the status names both files", func() error {
		if _, out, _ := command(t, "", "status", "--admin", c.admin); !want.MatchString(strings.Join(strings.Fields(out), " ")) {
			return errors.New(out)
		}
		return nil
	})
	if _, page := get(t, http.DefaultClient, "http://"+admin+"/metrics", ""); !strings.Contains(page, `sluice_credential_file_rejected{port="limiter"} 1`) {
		t.Errorf("the metrics lack the rejected token file:\n%s", page)
	}
}

func TestVariablesForTheStatusCommandDoNotStopAGateway(t *testing.T) {
	t.Setenv("SLUICE_ADMIN_TLS_CA", pkitest.New(t, "nodes").File)
	t.Setenv("SLUICE_ADMIN", clitest.TakenAddress(t))
	args := services(t)
	for want, more := range map[string][]string{`admin="" upstream`: nil, "admin=127.0.0.1:": {"--admin", cli.AnyPort}} {
		cmd := process(t, slices.Concat(args["gateway"], more)...)
		start(t, cmd, want)
		t.Cleanup(func() { _ = cmd.Wait() }) // it was killed with the test's context
	}

	// A node's admin port can reset counts, so it must not start without the CA.
	code, _, stderr := command(t, "", args["serve"]...)
	if want := "(SLUICE_ADMIN_TLS_CA sets --admin-tls-ca)"; code != cli.ExitFailed || !strings.Contains(stderr, want) {
		t.Errorf("serve: %d %q, want %q", code, stderr, want)
	}
}
