package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// policyText has all that decisions are counted by: denials, runs and a tier that only counts them.
const policyText = `
tiers:
  few: {windows: [{limit: 6, per: 1h}], concurrent: 1}
  one: {windows: [{limit: 1, per: 1h}], concurrent: 1}
  shadow: {windows: [{limit: 1, per: 1h}], concurrent: 1, shadow: true}
default_tier: one
call_limits: {}
`

// running compares what nodes of the two versions answer, and whether they count as one cluster.
func running(ctx context.Context, released, today version) (breaks []string, err error) {
	dir, err := os.MkdirTemp("", "compatible")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	for name, text := range map[string]string{
		"older.yaml": policyText, "newer.yaml": policyText, "key": "a secret that is only for this",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return nil, err
		}
	}
	paths, err := routesIn(filepath.Join(released.dir, "server"))
	if err != nil {
		return nil, err
	}
	older, err := released.serve(ctx, dir, "older", "")
	if err != nil {
		return nil, err
	}
	defer older.stop()
	newer, err := today.serve(ctx, dir, "newer", older.gossip)
	if err != nil {
		return nil, err
	}
	defer newer.stop()
	was, err := older.surface(ctx, paths)
	if err != nil {
		return nil, err
	}
	is, err := newer.surface(ctx, paths)
	if err != nil {
		return nil, err
	}
	breaks = was.breaks(is)
	for _, together := range []func(ctx context.Context, older, newer *node) ([]string, error){limitsInCalls, countApart} {
		found, err := together(ctx, older, newer)
		if err != nil {
			return nil, err
		}
		breaks = append(breaks, found...)
	}
	return breaks, nil
}

// A node is one that runs alone or in a cluster of two.
type node struct {
	*process
	grpc, http, admin, gossip string // addresses
}

// serve starts a node, which joins another if join is its gossip address, and waits until it is ready. Its policy is the
// file in dir that has its name.
func (v version) serve(ctx context.Context, dir, name, join string) (*node, error) {
	n := new(node)
	var peer string
	for _, address := range []*string{&n.grpc, &n.http, &n.admin, &n.gossip, &peer} {
		var err error
		if *address, err = freePort(); err != nil {
			return nil, err
		}
	}
	args := []string{
		"serve", "--name", name, "--policy", filepath.Join(dir, name+".yaml"), "--key-file", filepath.Join(dir, "key"),
		"--grpc", n.grpc, "--http", n.http, "--admin", n.admin, "--gossip", n.gossip, "--peer", peer,
	}
	if join != "" {
		args = append(args, "--join", join)
	}
	var err error
	if n.process, err = v.start(ctx, args...); err != nil {
		return nil, err
	}
	err = n.await(ctx, func() bool {
		status, _, err := ask(ctx, http.MethodGet, n.admin, "/readyz", "")
		return err == nil && status == http.StatusOK
	})
	if err != nil {
		n.stop()
	}
	return n, err
}

// surface returns what the node serves.
func (n *node) surface(ctx context.Context, paths []string) (surface, error) {
	all, err := n.metrics(ctx) // first, as each request may be counted
	if err != nil {
		return nil, err
	}
	for port, address := range map[string]string{"--http": n.http, "--admin": n.admin} {
		for _, route := range paths {
			method, path, _ := strings.Cut(route, " ")
			status, _, err := ask(ctx, method, address, path+"?seconds=1", "{}") // for profiles, which take 30 otherwise
			if err != nil {
				return nil, err
			}
			if status != http.StatusNotFound && status != http.StatusMethodNotAllowed {
				all[port+": "+route] = "a route"
			}
		}
	}
	for port, address := range map[string]string{"--grpc": n.grpc, "--admin": n.admin} {
		names, err := services(ctx, address)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			all[port+": "+name] = "a gRPC service"
		}
	}
	return all, nil
}

// aRoute is a route as the sources write it: a path, perhaps with a method before it.
var aRoute = regexp.MustCompile(`"(?:([A-Z]+) )?(/[a-z][a-z0-9_/.{}-]*)"`)

// routesIn returns texts in the Go files below dir that may be routes, each with its method. Only a node shows which are.
func routesIn(dir string) (routes []string, err error) {
	err = filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range aRoute.FindAllStringSubmatch(string(text), -1) {
			method := m[1]
			if method == "" {
				method = http.MethodGet
			}
			routes = append(routes, method+" "+m[2])
		}
		return err
	})
	return routes, err
}

// ask makes a request, and returns the status and the body of its answer.
func ask(ctx context.Context, method, address, path, body string) (status int, answer string, err error) {
	ctx, cancel := context.WithTimeout(ctx, processTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+address+path, strings.NewReader(body))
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

// decide makes a call that the node has to decide, and returns its answer.
func (n *node) decide(ctx context.Context, path, body string) (answer string, err error) {
	status, answer, err := ask(ctx, http.MethodPost, n.http, path, body)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("%s with %s is answered with %d: %s", path, body, status, answer)
	}
	return answer, err
}

// countApart returns a line if two nodes do not count one key together, or if its count is lost when
// the older one hands over.
func countApart(ctx context.Context, older, newer *node) (breaks []string, err error) {
	allowed := 0
	take := func(from *node) error {
		answer, err := from.decide(ctx, "/v1/check", `{"key": "shared", "tier": "few"}`)
		if strings.Contains(answer, `"allowed":true`) {
			allowed++
		}
		return err
	}
	for range 6 {
		for _, n := range []*node{older, newer} {
			if err := take(n); err != nil {
				return nil, err
			}
		}
	}
	older.stop()
	if err := take(newer); err != nil {
		return nil, err
	}
	if allowed != 6 {
		breaks = append(breaks, fmt.Sprintf("a node of each version, in one cluster: %d calls pass where the limit is 6", allowed))
	}
	return breaks, nil
}
