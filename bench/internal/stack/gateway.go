package stack

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/traffic"
)

// A Gateway is a running Target.
type Gateway struct {
	target  Target
	address string
	program *process.Program
	log     string   // the file with its output
	probe   []byte   // a request that is always within its limit
	behind  *Gateway // in the simple setup, the `sluice gateway` that it forwards to
}

// Launch starts a target. It may not listen yet: see [Gateway.Await].
func (s *Stack) Launch(t Target) (*Gateway, error) {
	if t.simple {
		return s.launchSimple(t)
	}
	return s.launch(t, Address, false)
}

// LaunchAt is Launch with another address, so that gateways can run side by side. Only Envoy and
// `sluice gateway` can be moved.
func (s *Stack) LaunchAt(t Target, address string) (*Gateway, error) {
	return s.launch(t, address, false)
}

// LaunchPlain starts the program of a gateway as a plain proxy, which calls no node.
func (s *Stack) LaunchPlain(t Target) (*Gateway, error) { return s.launch(t, Address, true) }

// launchSimple starts the simple setup of a target: `sluice gateway`, and the target in front of it.
func (s *Stack) launchSimple(t Target) (*Gateway, error) {
	simple := *s
	simple.config.Files = filepath.Join(s.config.Files, "simple")
	behind, err := simple.LaunchAt(Target{Name: Sluice.Name, prepare: behindProxy}, behindAddress)
	if err != nil {
		return nil, err
	}
	g, err := simple.launch(t, Address, false)
	if err != nil {
		return nil, errors.Join(err, behind.Close())
	}
	g.behind = behind
	return g, nil
}

func (s *Stack) launch(t Target, address string, plain bool) (*Gateway, error) {
	dir, err := os.MkdirTemp(s.config.Dir, t.Name+"-")
	if err != nil {
		return nil, err
	}
	line, err := t.prepare(launch{Config: s.config, dir: dir, address: address, nodes: s.nodeList(), plain: plain})
	if err != nil {
		return nil, err
	}
	g := &Gateway{
		target: t, address: address, log: filepath.Join(dir, "output.log"),
		probe: traffic.Get(address, "/api/probe", "Authorization: Bearer "+s.config.ProbeKey),
	}
	// Nothing else is inherited: proxy variables or those of Sluice would change what the target does.
	env := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "NODES=" + s.nodeList()}
	if g.program, err = process.LaunchIn(dir, line, env, g.log); err != nil {
		return nil, err
	}
	return g, nil
}

// PID returns the id of the gateway's first process.
func (g *Gateway) PID() int { return g.program.PID() }

// AdminAddress returns the address of the admin port of `sluice gateway`.
func (g *Gateway) AdminAddress() string { return gatewayAdmin }

// Served reports whether a request has reached the API.
func Served(r traffic.Response) bool { return r.Status == http.StatusOK }

// Decided reports whether a request has reached the API because a node allowed it.
func Decided(r traffic.Response) bool { return Served(r) && r.Counted }

// Unavailable reports whether a request was rejected for lack of a decision.
func Unavailable(r traffic.Response) bool { return r.Status == http.StatusServiceUnavailable }

// Await repeats a request that is within its limit until the response is as wanted.
func (g *Gateway) Await(ctx context.Context, wanted func(traffic.Response) bool) error {
	err := poll(ctx, func() (bool, error) {
		if g.program.Ended() {
			return true, fmt.Errorf("it ended by itself: %v", g.program.Exit())
		}
		r, err := traffic.Once(g.address, g.probe, 5*time.Second)
		if err == nil && !wanted(r) {
			err = fmt.Errorf("the last response was %+v", r)
		}
		return err == nil, err
	})
	if err != nil {
		return fmt.Errorf("%s is not ready: %w; see %s", g.target.Name, err, g.log)
	}
	return nil
}

// Reached returns how many requests the API has served, by path. The counts include those that
// earlier gateways of the Stack let through.
func (g *Gateway) Reached(ctx context.Context) (paths map[string]int, err error) {
	address := apiAddress
	if g.target.app {
		address = g.address
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+reachedPath, nil)
	if err != nil {
		return nil, err
	}
	request.Close = true // an app does not outlive the flood
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(&paths)
	return paths, err
}

// Undecided returns how many requests `sluice gateway` has passed without a decision. Its clients
// can't tell, because such responses have rate limit headers too. For other gateways it returns 0.
func (g *Gateway) Undecided(ctx context.Context) (int, error) {
	if g.target.Name != Sluice.Name {
		return 0, nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+gatewayAdmin+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	sum := 0.0
	for _, match := range undecidedLine.FindAllSubmatch(page, -1) {
		value, parseErr := strconv.ParseFloat(string(match[1]), 64)
		sum, err = sum+value, errors.Join(err, parseErr)
	}
	return int(sum), err
}

var undecidedLine = regexp.MustCompile(`(?m)^sluice_gateway_requests_total\{.*outcome="undecided".*\} (\S+)$`)

// Close kills the gateway, and waits until its port is free. It returns an error if the gateway had
// already ended.
func (g *Gateway) Close() error {
	var crash error
	if g.program.Ended() {
		crash = fmt.Errorf("%s ended by itself: %v; see %s", g.target.Name, g.program.Exit(), g.log)
	}
	if g.behind != nil {
		crash = errors.Join(crash, g.behind.Close())
	}
	return errors.Join(crash, g.program.KillGroup(), poll(context.Background(), func() (bool, error) {
		listener, err := net.Listen("tcp", g.address)
		if err != nil {
			return false, err
		}
		return true, listener.Close()
	}))
}

// poll calls try until it is done or startTimeout has passed, and returns its last error.
func poll(ctx context.Context, try func() (done bool, err error)) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		done, err := try()
		if done {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		case <-time.After(20 * time.Millisecond):
		}
	}
}
