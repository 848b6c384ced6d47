package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/target"
	"github.com/overten/sluice/bench/internal/traffic"
)

//go:embed apps
var apps embed.FS

const keys = 20_000

// A rig has the servers of both limiters.
type rig struct {
	*options
	dir   string
	nodes *fleet.Fleet
	redis *target.Target
}

// A cost is the CPU time of one call, in microseconds.
type cost struct{ app, servers float64 }

// A turn has the costs with each limiter, measured one right after the other.
type turn struct{ sluice, redis cost }

// installApps copies the programs to where Node.js finds the installed packages.
func (r *rig) installApps() error {
	modules, err := filepath.Abs(filepath.Join(r.clients, "typescript", "node_modules"))
	files, subErr := fs.Sub(apps, "apps")
	if err := errors.Join(err, subErr); err != nil {
		return err
	}
	return errors.Join(os.CopyFS(r.dir, files), os.Symlink(modules, filepath.Join(r.dir, "node_modules")))
}

// compare runs a case with both limiters. Every second turn reverses their order.
func (r *rig) compare(ctx context.Context, c benchCase) ([]turn, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var addresses []string
	for _, n := range r.nodes.Nodes {
		addresses = append(addresses, n.Address())
	}
	sluice, err := r.start(ctx, c, "sluice", strings.Join(addresses, ","), func() (time.Duration, error) { return r.nodes.CPU(), nil })
	if err != nil {
		return nil, err
	}
	defer sluice.worker.Stop()
	redis, err := r.start(ctx, c, "redis", r.redis.Addrs[0], r.redis.CPU)
	if err != nil {
		return nil, err
	}
	defer redis.worker.Stop()
	turns, order := make([]turn, r.turns), []*app{sluice, redis}
	for i := range turns {
		costs := map[*app]cost{}
		for _, a := range order {
			if costs[a], err = a.measure(ctx, r.period); err != nil {
				return nil, err
			}
		}
		turns[i] = turn{costs[sluice], costs[redis]}
		slices.Reverse(order)
	}
	return turns, nil
}

// An app is a running program of the folder apps, with one limiter.
type app struct {
	benchCase
	worker    *process.Worker
	address   string // on which it serves HTTP, if that is its work
	serverCPU func() (time.Duration, error)
}

// start starts an app and warms it up.
func (r *rig) start(ctx context.Context, c benchCase, limiter, servers string, serverCPU func() (time.Duration, error)) (*app, error) {
	interpreter := "node"
	if c.app == pythonApp {
		interpreter = filepath.Join(r.clients, "python", "venv", "bin", "python")
	}
	worker, err := process.StartWorker(ctx, interpreter, filepath.Join(r.dir, c.app), servers, c.work, limiter)
	if err != nil {
		return nil, err
	}
	a := &app{benchCase: c, worker: worker, serverCPU: serverCPU}
	if c.work == serve {
		err = worker.Call(struct{}{}, &a.address)
	}
	if err == nil {
		_, err = a.load(ctx, r.warmUp)
	}
	if err != nil {
		worker.Stop()
		return nil, err
	}
	return a, nil
}

func (a *app) measure(ctx context.Context, period time.Duration) (cost, error) {
	before, err1 := a.cpu()
	calls, err2 := a.load(ctx, period)
	after, err3 := a.cpu()
	n := float64(calls)
	return cost{(after.app - before.app) / n, (after.servers - before.servers) / n}, errors.Join(err1, err2, err3)
}

// cpu returns the CPU time so far.
func (a *app) cpu() (cost, error) {
	own, err1 := process.CPU(a.worker.PID())
	servers, err2 := a.serverCPU()
	return cost{float64(own.Microseconds()), float64(servers.Microseconds())}, errors.Join(err1, err2)
}

// load keeps the app busy, and returns how many calls it has made or served. All must be allowed.
func (a *app) load(ctx context.Context, period time.Duration) (calls int, err error) {
	if a.work != serve {
		err = a.worker.Call(map[string]any{"callers": a.callers, "seconds": period.Seconds(), "keys": keys}, &calls)
		return calls, err
	}
	request := func() []byte {
		return traffic.Get(a.address, "/api", fmt.Sprint("Authorization: Bearer sk_live_", rand.IntN(keys)))
	}
	pool, err := traffic.Connect(a.address, slices.Repeat([]traffic.Source{request}, a.callers))
	if err != nil {
		return 0, err
	}
	defer pool.Close()
	tally, _ := pool.Flood(ctx, period, 10*time.Second)
	if calls = tally.Status(http.StatusOK); calls == 0 || calls < tally.Total() {
		return 0, fmt.Errorf("not all requests were served: %v", tally)
	}
	return calls, nil
}
