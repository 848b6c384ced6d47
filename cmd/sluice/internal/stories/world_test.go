package stories

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server"
)

const (
	partitions = 31 // most of an idle cluster's work is for its partitions
	secret     = "the secret of the stories' cluster"
	token      = "the-token-of-a-trusted-caller"
	keyPrefix  = "sk_live_story_"
	lookupTTL  = 2 * time.Second
	maxKeys    = 13_000 // the smallest size in docs/sizing.md
)

// A world is a cluster, an application and all ways in, with the customers of one story.
type world struct {
	t       *testing.T
	story   *story
	step    int
	hasFeed bool // the policy has a changes_url

	dir     string // has the files of the nodes and the gateway
	log     testlog.Log
	network network
	losses  losses
	app     lookuptest.App
	appURL  string
	entries map[string]string // that the application has, by key
	polls   pollGate
	policy  *policy.Policy
	reloads []func() // of ways that read the policy file

	nextResponse nextResponse

	nodes   []*server.Node // nil if lost
	holders []string       // by partition, at the start
	hasher  limiter.Hasher
	worker  caller

	customers []*customer
	byKey     map[string]*customer
	names     int // that have been tried for keys and organizations
}

// newWorld must be called in a bubble.
func newWorld(t *testing.T, s *story, nodes int, hasFeed bool) *world {
	w := &world{t: t, story: s, hasFeed: hasFeed, dir: t.TempDir(), entries: map[string]string{}, byKey: map[string]*customer{}}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist and net/http leave timers behind
	time.Sleep(time.Until(start.Add(-10 * time.Second)))

	w.appURL = w.serve(w.polls.inFrontOf(&w.app)) + "/keys"
	w.publish()
	w.startCluster(nodes)
	w.addCustomers()
	w.publish()
	if hasFeed {
		w.app.ExpireCursors() // so that these keys have to be looked up, as if they were older than the nodes
	}
	w.worker = w.jsonCaller(w.workersNode())
	senders := map[*way]sender{}
	for _, way := range ways {
		senders[way] = way.open(w)
	}
	for _, c := range w.customers {
		c.send = senders[c.way]
	}
	if hasFeed {
		w.announceCustomers()
	}
	if time.Now().After(start) {
		t.Fatal("the cluster was not ready at the start of the story")
	}
	time.Sleep(time.Until(start))
	return w
}

func (w *world) play() {
	for i, s := range w.story.steps {
		w.step = i
		s.play(w)
	}
	if lines := w.log.Lines(keyPrefix); len(lines) > 0 {
		w.t.Errorf("an API key is in the log: %s", lines[0])
	}
}

// each runs f for all customers at once. It reports each distinct error with the customers that had it.
func (w *world) each(f func(*customer) error) {
	errs := make([]error, len(w.customers))
	var all sync.WaitGroup
	for i, c := range w.customers {
		if !c.failed {
			all.Go(func() { errs[i] = f(c) })
		}
	}
	all.Wait()
	synctest.Wait() // gateways settle after they have responded
	failures := map[string][]*customer{}
	for i, c := range w.customers {
		if errs[i] != nil {
			c.failed = true
			failures[errs[i].Error()] = append(failures[errs[i].Error()], c)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(failures)) {
		w.t.Errorf("step %d, %T:\n%s\n%s", w.step+1, w.story.steps[w.step], text, describe(failures[text]))
	}
}

// describe returns a line for each way, shape and source, with the customers' placements.
func describe(customers []*customer) string {
	var text strings.Builder
	previous := ""
	for _, c := range customers {
		if line := fmt.Sprintf("\n  %s, %s, %s; nodes of key/organization:", c.way.name, c.startedAs, c.source); line != previous {
			previous = line
			text.WriteString(line)
		}
		fmt.Fprintf(&text, " %d/%d", c.placement.keys, c.placement.organization)
	}
	return text.String()[1:]
}

// publish writes all accounts to the policy and to the application, and has everyone load the policy.
func (w *world) publish() {
	var organizations, keys strings.Builder
	for _, c := range w.customers {
		organizations.WriteString(c.policyOrganization())
		for _, key := range c.distinctKeys() {
			if c.source == listed || c.source == inBoth {
				keys.WriteString(c.policyKey(key))
			}
			if c.source == listed {
				continue
			}
			if entry := c.entry(key, w.policy); entry != w.entries[key] { // the feed must report only real changes
				w.entries[key] = entry
				w.app.Set(key, entry)
			}
		}
	}
	text, settings := tiers, w.lookupSettings()
	if w.story.fallback != "" {
		text, settings = text+"default_tier: "+w.story.fallback+"\n", settings+", on_failure: default_tier"
	}
	text += fmt.Sprintf("require_known_keys: true\ncall_limits: {}\nkey_lookup: {url: %q, prefixes: [%s], %s}\n", w.appURL, keyPrefix, settings)
	if organizations.Len() > 0 {
		text += "organizations:\n" + organizations.String()
	}
	if keys.Len() > 0 {
		text += "keys:\n" + keys.String()
	}
	var err error
	w.policy, err = policy.Parse([]byte(text))
	w.must(err)
	w.write("policy.yaml", text)
	for _, node := range w.nodes {
		if node != nil {
			node.ReloadPolicy()
		}
	}
	for _, reload := range w.reloads {
		reload()
	}
}

func (w *world) workersNode() *server.Node { return w.nodes[workerNode%len(w.nodes)] }

func nodeName(i int) string { return fmt.Sprint("node-", i) }

func (w *world) startCluster(size int) {
	w.t.Cleanup(func() {
		for _, node := range w.nodes {
			if node != nil {
				kill(node)
			}
		}
	})
	w.nodes = make([]*server.Node, size)
	for i := range size {
		w.startNode(i)
	}
	testwait.NoError(w.t, "the cluster settles", w.settled)
	secrets, err := limiter.NewSecrets([]byte(secret))
	w.must(err)
	w.hasher = limiter.NewHasher(secrets, partitions)
	w.holders, _ = w.nodes[entryNode].Cluster().Reporter().Placement()
}

// startNode starts w.nodes[i], which must be nil, and has it join the others.
func (w *world) startNode(i int) {
	var seeds []string
	for _, node := range w.nodes {
		if node != nil {
			seeds = append(seeds, node.Cluster().GossipAddr())
		}
	}
	var err error
	w.nodes[i], err = server.Start(server.Config{
		GRPC: anyPort, HTTP: anyPort, Admin: anyPort, HTTPTokenFile: w.write("tokens", token), EnvoyAuthz: true, EnvoyRateLimit: true,
		PolicyFile: filepath.Join(w.dir, "policy.yaml"), Secret: []byte(secret), MaxKeys: maxKeys, Log: w.logger(),
		Cluster: &cluster.Config{Name: nodeName(i), Peer: anyPort, Gossip: anyPort, Join: seeds, Network: &w.network},
	})
	w.must(err)
}

// settled returns an error until every partition is held by its owner, and has a copy if it can.
func (w *world) settled() error {
	for _, node := range w.nodes {
		s := node.Cluster().Reporter().Status()
		if s.Members != len(w.nodes) || s.Held != s.Owned || s.Waiting > 0 || s.State != peer.Serving || len(w.nodes) > 1 && s.Uncopied > 0 {
			return fmt.Errorf("a node has the status %+v", s)
		}
	}
	return nil
}

// kill ends a node at once. Shutdown alone would tell the others that it is draining.
func kill(node *server.Node) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = node.Cluster().Close(ctx)
	_ = node.Shutdown(ctx)
}

func (w *world) logger() *slog.Logger { return w.log.Logger(slog.LevelInfo) }

// write writes a file in w.dir, and returns its path.
func (w *world) write(name, text string) string {
	path := filepath.Join(w.dir, name)
	w.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}
