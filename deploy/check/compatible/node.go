package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	reflection "google.golang.org/grpc/reflection/grpc_reflection_v1"
)

// policyText makes a node count denials and runs, also those of a shadow tier.
const policyText = `
tiers:
  one: {windows: [{limit: 1, per: 1h}], concurrent: 1}
  shadow: {windows: [{limit: 1, per: 1h}], concurrent: 1, shadow: true}
default_tier: one
call_limits: {}
`

// A node has the addresses of a running node, as its log names them.
type node struct{ GRPC, HTTP, Admin string }

// listNode runs a node of the binary in the folder scratch, and returns a line for each of its metrics, routes and gRPC services.
// The folder released has the released sources.
func listNode(ctx context.Context, binary, released, scratch string) (lines []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	n, stop, err := startNode(ctx, binary, scratch, policyText)
	if err != nil {
		return nil, err
	}
	defer stop()
	metrics, err := n.metrics(ctx) // first, because the node counts the other requests
	if err != nil {
		return nil, err
	}
	routes, err := n.routes(ctx, released)
	if err != nil {
		return nil, err
	}
	services, err := n.services(ctx)
	return slices.Concat(metrics, routes, services), err
}

// startNode runs a node on loopback in the folder dir, and waits until it is ready. stop shuts the node
// down gracefully. The node is killed when ctx ends.
func startNode(ctx context.Context, binary, dir, policy string, flags ...string) (n node, stop func(), err error) {
	if err := os.WriteFile(filepath.Join(dir, "policy.yaml"), []byte(policy), 0o644); err != nil {
		return node{}, nil, err
	}
	const free = "127.0.0.1:0"
	cmd := exec.CommandContext(ctx, binary, "serve", "--policy", "policy.yaml", "--log-format", "json",
		"--grpc", free, "--http", free, "--admin", free, "--gossip", free, "--peer", free)
	cmd.Args, cmd.Dir = append(cmd.Args, flags...), dir
	log, err := cmd.StderrPipe()
	if err != nil {
		return node{}, nil, err
	}
	if err := cmd.Start(); err != nil {
		return node{}, nil, err
	}
	stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_, _ = io.Copy(io.Discard, log)
		_ = cmd.Wait()
	}
	if n, err = awaitReady(log); err != nil {
		stop()
		return node{}, nil, err
	}
	return n, stop, nil
}

// awaitReady reads a node's log until the node is ready. If the log ends before that, the error contains it.
func awaitReady(log io.Reader) (node, error) {
	var read strings.Builder
	var fields struct { // each line adds its own
		node
		Msg string
	}
	for entries := json.NewDecoder(io.TeeReader(log, &read)); fields.Msg != "ready"; {
		if err := entries.Decode(&fields); err != nil {
			return node{}, fmt.Errorf("the node did not get ready: %w\n%s", err, &read)
		}
	}
	return fields.node, nil
}

// metrics returns a line for each metric, with its type and labels, and one for each label value that an idle node has.
func (n node) metrics(ctx context.Context) ([]string, error) {
	_, values, err := n.scrape(ctx)
	if err != nil {
		return nil, err
	}
	// Some metrics appear with their first event, so each kind of call is first allowed, then denied.
	for _, tier := range []string{"one", "shadow"} {
		key := fmt.Sprintf(`"key": %q, "tier": %[1]q`, tier)
		for _, call := range []struct{ path, body string }{
			{"/v1/check", "{" + key + "}"},
			{"/v1/check", "{" + key + "}"},
			{"/v1/acquire", "{" + key + `, "run_id": "first", "ttl_ms": 60000}`},
			{"/v1/acquire", "{" + key + `, "run_id": "second", "ttl_ms": 60000}`},
		} {
			status, answer, err := request(ctx, http.MethodPost, n.HTTP+call.path, call.body)
			if err != nil {
				return nil, err
			}
			if status != http.StatusOK {
				return nil, fmt.Errorf("%s answers %s with %d: %s", call.path, call.body, status, answer)
			}
		}
	}
	types, _, err := n.scrape(ctx)
	return append(types, values...), err
}

// scrape reads the metrics as Prometheus does. types has a line for each metric, with its type and labels. values has a line for
// each label value, except those that differ between builds.
func (n node) scrape(ctx context.Context) (types, values []string, err error) {
	_, page, err := request(ctx, http.MethodGet, n.Admin+"/metrics", "")
	if err != nil {
		return nil, nil, err
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(page))
	for name, family := range families {
		labels := make(map[string]bool)
		for _, m := range family.GetMetric() {
			for _, l := range m.GetLabel() {
				labels[l.GetName()] = true
				if !slices.Contains([]string{"version", "go_version", "fingerprint"}, l.GetName()) {
					values = append(values, fmt.Sprintf("metric %s{%s=%q}", name, l.GetName(), l.GetValue()))
				}
			}
		}
		types = append(types, fmt.Sprintf("metric %s: %s with the labels %v", name, strings.ToLower(family.GetType().String()), slices.Sorted(maps.Keys(labels))))
	}
	return types, values, err
}

// routes returns a line for each route that the node serves, of those that the sources in the folder released may have.
func (n node) routes(ctx context.Context, released string) (lines []string, err error) {
	// Each string that looks like a path, perhaps with a method before it.
	found, err := output(ctx, released, "grep", "-rhoE", "--include=*.go", "--exclude=*_test.go", `"([A-Z]+ )?/[a-z][a-z0-9_/.{}-]*"`, "server")
	if err != nil {
		return nil, err
	}
	for _, quoted := range splitLines(found) {
		method, path, hasMethod := strings.Cut(strings.Trim(quoted, `"`), " ")
		if !hasMethod {
			method, path = http.MethodGet, method
		}
		for port, address := range map[string]string{"--http": n.HTTP, "--admin": n.Admin} {
			status, _, err := request(ctx, method, address+path+"?seconds=1", "{}") // a profile takes 30 seconds otherwise
			if err != nil {
				return nil, err
			}
			if status != http.StatusNotFound && status != http.StatusMethodNotAllowed {
				lines = append(lines, fmt.Sprintf("route of %s: %s %s", port, method, path))
			}
		}
	}
	return lines, nil
}

// services returns a line for each gRPC service of each port.
func (n node) services(ctx context.Context) (lines []string, err error) {
	for port, address := range map[string]string{"--grpc": n.GRPC, "--admin": n.Admin} {
		conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		stream, err := reflection.NewServerReflectionClient(conn).ServerReflectionInfo(ctx)
		if err != nil {
			return nil, err
		}
		if err := stream.Send(&reflection.ServerReflectionRequest{MessageRequest: &reflection.ServerReflectionRequest_ListServices{}}); err != nil {
			return nil, err
		}
		answer, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		for _, s := range answer.GetListServicesResponse().GetService() {
			lines = append(lines, fmt.Sprintf("service of %s: %s", port, s.GetName()))
		}
	}
	return lines, nil
}

// request sends body as JSON to a URL that is given without its scheme, and returns the status and body of the answer.
func request(ctx context.Context, method, url, body string) (status int, answer string, err error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+url, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	return res.StatusCode, string(b), err
}
