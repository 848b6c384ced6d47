package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/cmd/sluice/internal/servecmd"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// A replica is the program as a process by the name ratelimit.
type replica struct {
	t                            *testing.T
	cmd                          *exec.Cmd
	log                          *testlog.Log
	grpc, health, metrics, admin string
	envoy                        ratelimitv3.RateLimitServiceClient
	probes                       int // each call of awaitLimit counts for a new descriptor
}

// startReplica starts a replica with env and free ports, and does not wait. It asks the replica with TLS unless proxy is nil.
func startReplica(t *testing.T, proxy *tls.Config, env []string, args ...string) *replica {
	t.Helper()
	shorttest.Skip(t)
	link := filepath.Join(t.TempDir(), servecmd.RatelimitName)
	program, err := os.Executable()
	if err == nil {
		err = os.Symlink(program, link)
	}
	if err != nil {
		t.Fatal(err)
	}
	r := &replica{t: t, log: new(testlog.Log), grpc: clitest.UnusedAddress(t), health: clitest.UnusedAddress(t), metrics: clitest.UnusedAddress(t), admin: clitest.UnusedAddress(t)}
	_, grpcPort, _ := net.SplitHostPort(r.grpc)
	_, healthPort, _ := net.SplitHostPort(r.health)
	r.cmd = exec.CommandContext(t.Context(), link, args...)
	r.cmd.Env = append([]string{
		asSluice + "=1", "HOSTNAME=pod-" + grpcPort, "LOG_LEVEL=info", "HOST=127.0.0.1", "PORT=" + healthPort, "GRPC_HOST=127.0.0.1", "GRPC_PORT=" + grpcPort,
		"USE_PROMETHEUS=true", "PROMETHEUS_ADDR=" + r.metrics, "SLUICE_ADMIN=" + r.admin,
	}, env...)
	r.cmd.Stdout, r.cmd.Stderr = r.log, r.log
	if err := r.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = r.cmd.Wait() // the end of the context has killed it
		if t.Failed() {
			t.Logf("the log of pod-%s:\n%s", grpcPort, r.log)
		}
	})
	r.await("listens", func() bool { return statusOfPage(r.health, "/healthcheck") != 0 })
	r.connect(proxy)
	return r
}

// connect replaces the connection over which the replica is asked.
func (r *replica) connect(proxy *tls.Config) {
	secured := insecure.NewCredentials()
	if proxy != nil {
		secured = credentials.NewTLS(proxy)
	}
	conn, err := grpc.NewClient(r.grpc, grpc.WithTransportCredentials(secured))
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { conn.Close() })
	r.envoy = ratelimitv3.NewRateLimitServiceClient(conn)
}

// await polls until holds returns true.
func (r *replica) await(what string, holds func() bool) {
	r.t.Helper()
	testwait.Until(r.t, "the replica at "+r.grpc+" "+what, holds)
}

func (r *replica) healthy() bool { return statusOfPage(r.health, "/healthcheck") == http.StatusOK }

// awaitLimit waits until the replica's rule for key has this limit.
func (r *replica) awaitLimit(key string, limit uint32) {
	r.t.Helper()
	r.await(fmt.Sprint("limits ", key, " to ", limit), func() bool {
		r.probes++
		resp, err := r.call(gatewayDomain, key, fmt.Sprint("probe-", r.grpc, "-", r.probes))
		return err == nil && resp.GetStatuses()[0].GetCurrentLimit().GetRequestsPerUnit() == limit
	})
}

// end stops the replica as Kubernetes does.
func (r *replica) end() {
	r.t.Helper()
	signalTo(r.t, r.cmd, syscall.SIGTERM)
	if err := r.cmd.Wait(); err != nil {
		r.t.Errorf("after SIGTERM: %v", err)
	}
}

func (r *replica) call(domain, key, value string) (*ratelimitv3.RateLimitResponse, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), testwait.Deadline)
	defer cancel()
	return r.envoy.ShouldRateLimit(ctx, &ratelimitv3.RateLimitRequest{
		Domain: domain, Descriptors: []*commonv3.RateLimitDescriptor{{Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: key, Value: value}}}},
	})
}

// ask returns the answer to a request as its code and its headers, or the code of its error.
func (r *replica) ask(domain, key, value string) string {
	resp, err := r.call(domain, key, value)
	if err != nil {
		r.t.Log(r.grpc, err)
		return status.Code(err).String()
	}
	answer := resp.GetOverallCode().String()
	for _, h := range resp.GetResponseHeadersToAdd() {
		answer += " " + h.GetKey()
	}
	return answer
}

// expect asks the same request once for each of the answers that it must get.
func (r *replica) expect(domain, key, value string, answers ...string) {
	r.t.Helper()
	for i, want := range answers {
		if got := r.ask(domain, key, value); got != want {
			r.t.Errorf("%s %s=%s, request %d: %s, want %s", domain, key, value, i+1, got, want)
		}
	}
}

// statusOfPage returns the status of a page, 0 if there is no answer.
func statusOfPage(address, path string) int {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testwait.Deadline}
	resp, err := client.Get("http://" + address + path)
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}
