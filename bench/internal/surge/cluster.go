package surge

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/process"
)

// limit is each key's limit for an hour. No call is denied, and no count expires during a surge.
const limit = 1_000_000

// A cluster has nodes that share one core with busy loops.
type cluster struct {
	*fleet.Fleet
	loops []*process.Program
}

func startCluster(ctx context.Context, c Config, core int) (*cluster, error) {
	dir, err := os.MkdirTemp(c.Dir, string(c.Path)+"-")
	if err != nil {
		return nil, err
	}
	nodes, err := fleet.New(fleet.Config{
		Binary: c.Sluice, Dir: dir, Nodes: c.Plan.Nodes, Ready: setupTimeout, Wrapper: process.OnCore(core),
		Limit: limit, Window: time.Hour, Concurrent: 100_000,
	})
	if err != nil {
		return nil, err
	}
	cl := &cluster{Fleet: nodes}
	if err = cl.startNodes(ctx); err == nil {
		err = cl.startLoops(c.Plan.BusyLoops, core, filepath.Join(dir, "loops.log"))
	}
	if err != nil {
		return nil, errors.Join(err, cl.stop())
	}
	return cl, nil
}

func (c *cluster) startNodes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	if err := fleet.Each(c.Nodes, func(n *fleet.Node) error { return n.Start(ctx) }); err != nil {
		return err
	}
	return c.Settle(ctx)
}

func (c *cluster) startLoops(count, core int, log string) error {
	for range count {
		loop, err := process.Launch(process.OnCore(core, "sh", "-c", "until false; do true; done"), nil, log)
		if err != nil {
			return fmt.Errorf("starting a busy loop: %w", err)
		}
		c.loops = append(c.loops, loop)
	}
	return nil
}

func (c *cluster) stopLoops() (err error) {
	for _, loop := range c.loops {
		err = errors.Join(err, loop.KillGroup())
	}
	c.loops = nil
	return err
}

func (c *cluster) stop() error { return errors.Join(c.stopLoops(), c.Close()) }

// addresses returns where the nodes serve the path.
func (c *cluster) addresses(path Path) (addresses []string) {
	for _, n := range c.Nodes {
		if path == Auth {
			addresses = append(addresses, n.HTTPAddress())
		} else {
			addresses = append(addresses, n.Address())
		}
	}
	return addresses
}

// probeAddresses returns where the nodes serve /readyz.
func (c *cluster) probeAddresses() (addresses []string) {
	for _, n := range c.Nodes {
		addresses = append(addresses, n.HTTPAddress(), n.AdminAddress())
	}
	return addresses
}

// failoverEvents returns a counter that stays the same in a stable cluster.
func (c *cluster) failoverEvents(ctx context.Context) (sum uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	for _, name := range []string{"sluice_rounds_total", "sluice_view_changes_total", "sluice_lost_partitions_total"} {
		count, err := c.Counter(ctx, name)
		if err != nil {
			return 0, err
		}
		sum += count
	}
	return sum, nil
}
