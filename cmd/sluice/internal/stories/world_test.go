package stories

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/cmd/sluice/internal/stacktest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server"
)

const (
	keyPrefix = "sk_live_story_"
	lookupTTL = 2 * time.Second
)

// A world is a cluster, an application and all ways in, with the customers of one story.
type world struct {
	*stacktest.Stack
	story   *story
	step    int
	hasFeed bool // the policy has a changes_url

	losses  losses
	appURL  string
	entries map[string]string // that the application has, by key
	polls   pollGate
	policy  *policy.Policy

	nextResponse nextResponse

	holders []string // by partition, at the start
	hasher  limiter.Hasher
	worker  stacktest.Caller

	customers []*customer
	byKey     map[string]*customer
	names     int // that have been tried for keys and organizations
}

// newWorld must be called in a bubble.
func newWorld(t *testing.T, s *story, nodes int, hasFeed bool) *world {
	w := &world{Stack: stacktest.New(t), story: s, hasFeed: hasFeed, entries: map[string]string{}, byKey: map[string]*customer{}}
	w.ClientDialOptions = []grpc.DialOption{
		grpc.WithChainStreamInterceptor(w.losses.interceptStream, w.nextResponse.interceptStream),
		grpc.WithChainUnaryInterceptor(w.losses.intercept, w.nextResponse.interceptUnary),
	}
	time.Sleep(time.Until(start.Add(-10 * time.Second)))

	w.appURL = w.Serve(w.polls.inFrontOf(&w.App)) + "/keys"
	w.publish()
	w.StartCluster(nodes)
	w.hasher = w.Hasher()
	w.holders, _ = w.Nodes[entryNode].Cluster().Reporter().Placement()
	w.addCustomers()
	w.publish()
	if hasFeed {
		w.App.ExpireCursors() // so that these keys have to be looked up, as if they were older than the nodes
	}
	w.worker = w.JSONCaller(w.workersNode())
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
	if lines := w.Log.Lines(keyPrefix); len(lines) > 0 {
		w.T.Errorf("an API key is in the log: %s", lines[0])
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
		w.T.Errorf("step %d, %T:\n%s\n%s", w.step+1, w.story.steps[w.step], text, describe(failures[text]))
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
				w.App.Set(key, entry)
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
	w.Must(err)
	w.Write("policy.yaml", text)
	w.Reload()
}

func (w *world) workersNode() *server.Node { return w.Nodes[workerNode%len(w.Nodes)] }
