package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/bench/internal/application"
	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/process"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// usageCommand imports and reads the usage of many organizations while the nodes serve checks.
type usageCommand struct {
	options
	scoreboard
	organizations, rate int

	nodes   *fleet.Fleet
	clients []sluicev1.RateLimiterServiceClient
}

const (
	usageBatch   = 1000
	usageTTL     = 5 * time.Second
	checkTimeout = 200 * time.Millisecond // as in the sample configuration for nginx
	importTarget = time.Minute
	readTarget   = 10 * time.Second
)

var usagePolicy = fmt.Sprintf(`default_tier: basic
tiers:
  basic: {windows: [{limit: 1000000, per: 1m}], meters: {tokens: [{limit: 1000000, per: 1m}]}}
  company:
    windows: [{limit: 600, per: 1m}, {limit: 1000000, per: calendar_month}]
    meters: {tokens: [{limit: 9000000, per: calendar_month}]}
key_lookup: {url: %q, token_file: %s, prefixes: [%s], ttl: %v}
`, application.URL, fleet.TokenFile, keyPrefix, usageTTL)

func (c *usageCommand) parse(args []string, root, dir string) error {
	c.root, c.dir, c.connections = root, dir, 1
	flags := flag.NewFlagSet("usage", flag.ContinueOnError)
	flags.Func("binary", "the `file` of sluice; default: built from this checkout", setPath(&c.binary))
	flags.IntVar(&c.organizations, "organizations", 100_000, "how many are imported and read")
	flags.IntVar(&c.rate, "rate", 1000, "checks a second in the meantime")
	if err := c.parseFlags(flags, args); err != nil {
		return err
	}
	if c.rate < 1 || c.organizations < 1 || c.organizations%usageBatch != 0 {
		return fmt.Errorf("-rate must be positive, and -organizations a positive multiple of %d", usageBatch)
	}
	return nil
}

func (c *usageCommand) build(ctx context.Context) error {
	return c.buildSluice(ctx, "-pgo=off", "-trimpath")
}

func (c *usageCommand) run(ctx context.Context) (err error) {
	app, err := application.Start(ctx, c.root, logs(c.dir), c.organizations*application.KeysPerOrganization, lookupCallers())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, app.Close()) }()
	if err := app.Execute(ctx, "UPDATE organizations SET created_at = '2020-01-17';"); err != nil {
		return err
	}
	c.nodes, err = fleet.New(fleet.Config{
		Binary: c.version().Binary, Dir: logs(c.dir), Nodes: 3, Policy: usagePolicy, Tokens: true, Kept: true, Standard: true, Ready: time.Minute,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.nodes.Close()) }()
	if err := errors.Join(fleet.Each(c.nodes.Nodes, func(n *fleet.Node) error { return n.Start(ctx) }), c.nodes.Settle(ctx)); err != nil {
		return err
	}
	for _, n := range c.nodes.Nodes {
		conn, err := dialNode(n)
		if err != nil {
			return err
		}
		defer conn.Close()
		c.clients = append(c.clients, sluicev1.NewRateLimiterServiceClient(conn))
	}
	return errors.Join(c.runParts(ctx), c.misses())
}

func (c *usageCommand) runParts(ctx context.Context) error {
	const withPlan, idOnly = `{"id": "org_%d", "tier": "company", "renews_on": 17}`, `{"id": "org_%d"}`
	read := func(item string) func(context.Context) error {
		return func(ctx context.Context) error { return c.readAll(ctx, item) }
	}
	for _, part := range []struct {
		name    string
		target  time.Duration // 0: there is none
		prepare func(context.Context) error
		play    func(context.Context) error
	}{
		{"import", importTarget, nil, c.importAll},
		{"read with empty lookup caches", readTarget, nil, read(withPlan)},
		{"read with outdated lookup caches", readTarget, c.cacheAll, read(withPlan)},
		{"read by ID alone, which looks up every outdated plan", 0, nil, read(idOnly)},
	} {
		if part.prepare != nil {
			if err := part.prepare(ctx); err != nil {
				return err
			}
		}
		fmt.Printf("%s (load average %s)\n", part.name, loadAverage())
		took, err := c.besideChecks(ctx, part.play)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", part.name, err)
		case part.target == 0:
			note("%d organizations in %.1f s", c.organizations, took.Seconds())
		default:
			c.judge(took < part.target, "%d organizations in %.1f s (under %.0f s)", c.organizations, took.Seconds(), part.target.Seconds())
		}
	}
	return nil
}

// besideChecks times play while checks go to all nodes in turn, and judges those.
func (c *usageCommand) besideChecks(ctx context.Context, play func(context.Context) error) (time.Duration, error) {
	var checks summary
	var next atomic.Int64
	var load sync.WaitGroup
	playing, stop := context.WithCancel(ctx)
	load.Go(func() {
		every(playing, time.Second/time.Duration(c.rate), time.Hour, func() {
			n, began := int(next.Add(1)), time.Now()
			ctx, cancel := context.WithTimeout(ctx, checkTimeout)
			defer cancel()
			resp, err := c.clients[n%len(c.clients)].Check(ctx, &sluicev1.CheckRequest{Key: fmt.Sprint("busy-", n%1000)})
			outcome := map[bool]string{true: "allowed", false: "denied"}[resp.GetDecision().GetAllowed()]
			if err != nil {
				outcome = err.Error()
			}
			checks.add(outcome, time.Since(began))
		})
	})
	began := time.Now()
	err := play(ctx)
	took := time.Since(began)
	stop()
	load.Wait()
	c.judge(checks.only("allowed"), "checks (all must be allowed within %v): %v", checkTimeout, &checks)
	return took, err
}

// importedUsage is what the nth organization has used.
func importedUsage(n int) int { return 1 + n%999_983 }

func (c *usageCommand) importAll(ctx context.Context) error {
	file, rows := filepath.Join(logs(c.dir), "usage.csv"), []byte("organization,used,tier,renews_on\n")
	for n := range c.organizations {
		rows = fmt.Appendf(rows, "org_%d,%d,company,17\n", n, importedUsage(n))
	}
	if err := os.WriteFile(file, rows, 0o600); err != nil {
		return err
	}
	_, err := process.Output(exec.CommandContext(ctx, c.version().Binary, "usage", "set", "--file", file, "--admin", c.nodes.Nodes[0].AdminAddress()))
	return err
}

// readAll reads all organizations over HTTP, one batch after the other, and compares their counts with
// the imported ones. item is the format of an organization's object.
func (c *usageCommand) readAll(ctx context.Context, item string) error {
	for first := 0; first < c.organizations; first += usageBatch {
		items := make([]string, usageBatch)
		for i := range items {
			items[i] = fmt.Sprintf(item, first+i)
		}
		var resp struct {
			Results []struct {
				Usage struct{ Windows []struct{ Used, Limit int } }
				Error json.RawMessage
			}
		}
		if err := postJSON(ctx, "http://"+c.nodes.Nodes[0].HTTPAddress()+"/v1/usage", `{"organizations": [`+strings.Join(items, ",")+`]}`, &resp); err != nil {
			return err
		}
		if len(resp.Results) != usageBatch {
			return fmt.Errorf("%d results for %d organizations", len(resp.Results), usageBatch)
		}
		for i, r := range resp.Results {
			if w := r.Usage.Windows; len(w) != 2 || w[1].Used != importedUsage(first+i) {
				return fmt.Errorf("org_%d has the windows %v, want %d used in the month %s", first+i, w, importedUsage(first+i), r.Error)
			}
		}
	}
	return nil
}

func postJSON(ctx context.Context, url, body string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewBufferString(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("POST %s: %s", url, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(into)
}

// cacheAll has one of the nodes look up a key of each organization, and waits until all these keys are idle.
func (c *usageCommand) cacheAll(ctx context.Context) error {
	for first := 0; first < c.organizations; first += usageBatch {
		peeks := new(sluicev1.CheckBatchRequest)
		for n := first; n < first+usageBatch; n++ {
			peeks.Checks = append(peeks.Checks, &sluicev1.CheckRequest{Key: application.Key(n * application.KeysPerOrganization), Cost: new(uint32)})
		}
		for began := time.Now(); !allowsAll(ctx, c.clients[first/usageBatch%len(c.clients)], peeks); sleep(ctx, application.Delay) {
			if time.Since(began) > patience || ctx.Err() != nil {
				return errors.New("the nodes don't look up the organizations' keys")
			}
		}
	}
	sleep(ctx, 11*usageTTL)
	return ctx.Err()
}
