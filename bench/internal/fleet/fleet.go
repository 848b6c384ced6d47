// Package fleet runs the nodes of a cluster, each in a process of its own. It stops, kills, pauses and restarts them and,
// in a [Network], cuts their connections and gives them wrong answers from DNS.
//
// All processes and namespaces end with the program that started them.
package fleet

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// Config says which nodes there may be.
type Config struct {
	Binary     string // of sluice
	Dir        string // for logs and what nodes read; must exist
	Nodes      int    // that may run at a time
	Limit      uint32 // units in every window of the only tier
	Window     time.Duration
	Concurrent int           // runs of a key
	MaxKeys    int           // 0: the node's default
	Policy     string        // a whole policy file in place of that one tier; "": none
	Tokens     bool          // each node has a folder of its own, with the policy and a [TokenFile]
	Env        []string      // further variables, NAME=value
	Wrapper    []string      // a command that replaces itself with the node, such as taskset; nil: none
	MinMembers int           // 0: the node's default
	Zones      int           // the nodes are in so many zones, in turn; 0: they have none
	Kept       bool          // each node keeps its counts on disk, see Node.DataDir
	Network    *Network      // nil: all nodes are on loopback, and keep their addresses
	Standard   bool          // node N has the default ports at 127.0.0.N, as in deploy/gateways; call [OwnLoopback] first
	Ready      time.Duration // how long a node may take to start
}

// A Fleet is the nodes of one cluster, running or not.
type Fleet struct {
	Nodes  []*Node
	config Config
}

// New prepares the nodes n1, n2, … and starts none.
func New(c Config) (_ *Fleet, err error) {
	f := &Fleet{config: c}
	defer func() {
		if err != nil {
			f.Close()
		}
	}()
	policy := c.Policy
	if policy == "" {
		policy = fmt.Sprintf("tiers:\n  chaos: {windows: [{limit: %d, per: %s}], concurrent: %d}\ndefault_tier: chaos\n", c.Limit, c.Window, c.Concurrent)
	}
	secret := rand.Text() // of its own, so that no other fleet's node can join
	for name, content := range map[string]string{policyFile: policy, keyFile: secret + "\n", adminTokenFile: adminToken + "\n"} {
		if err := os.WriteFile(filepath.Join(c.Dir, name), []byte(content), 0o600); err != nil {
			return f, err
		}
	}
	for i := range c.Nodes {
		p, err := c.newPlace(i + 1)
		if err != nil {
			return f, err
		}
		admin, err := dialAdmin(p.admin)
		if err != nil {
			return f, err
		}
		n := &Node{Name: fmt.Sprintf("n%d", i+1), Binary: c.Binary, place: p, fleet: f, admin: admin}
		if c.Zones > 0 {
			n.Zone = fmt.Sprintf("z%d", i%c.Zones+1)
		}
		f.Nodes = append(f.Nodes, n)
		if c.Tokens {
			if err := n.writeOwnFiles(policy); err != nil {
				return f, err
			}
		}
	}
	return f, nil
}

// newPlace returns a place for the nth node that no other node has.
func (c Config) newPlace(nth int) (place, error) {
	if c.Standard {
		return standardPlace(nth), nil
	}
	if c.Network != nil {
		return c.Network.attach()
	}
	free, err := FreeAddresses(5)
	if err != nil {
		return place{}, err
	}
	return place{grpc: free[0], admin: free[1], peer: free[2], gossip: free[3], http: free[4]}, nil
}

const (
	policyFile = "policy.yaml"
	keyFile    = "key"
)

// Close kills what runs and undoes what New did. Logs stay.
func (f *Fleet) Close() error {
	var errs []error
	for _, n := range f.Nodes {
		errs = append(errs, n.Kill(), n.admin.Close(), n.place.detach())
	}
	return errors.Join(errs...)
}

// EditPolicy replaces the policy file that the nodes share, in one step.
func (f *Fleet) EditPolicy(edit func(policy string) string) error {
	path := filepath.Join(f.config.Dir, policyFile)
	policy, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", []byte(edit(string(policy))), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// Answering returns the nodes that run and were not paused or cut off.
func (f *Fleet) Answering() (nodes []*Node) {
	for _, n := range f.Nodes {
		if n.answers.Load() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// Each calls f for all nodes at the same time, and returns their errors when all calls have returned.
func Each(nodes []*Node, f func(*Node) error) error {
	errs := make([]error, len(nodes))
	var calls sync.WaitGroup
	for i, n := range nodes {
		calls.Go(func() { errs[i] = f(n) })
	}
	calls.Wait()
	return errors.Join(errs...)
}

// CPU returns the processor time that all nodes have used. Do not call it while a node is being started or
// ended.
func (f *Fleet) CPU() (sum time.Duration) {
	for _, n := range f.Nodes {
		sum += n.cpu()
	}
	return sum
}

// Dead returns which node has ended without being asked to, and how; "" if none has.
func (f *Fleet) Dead() string {
	for _, n := range f.Nodes {
		if n.answers.Load() && n.ended() {
			return fmt.Sprintf("%s ended by itself: %v; see %s", n.Name, n.program.Exit(), n.LogFile())
		}
	}
	return ""
}

// settlePoll is how often nodes are asked whether they agree.
const settlePoll = 50 * time.Millisecond

// Settle waits until all nodes that answer have the same view, and each partition is held by its owner and has a copy.
// No node may be set aside. If ctx ends before, the error says what is missing.
func (f *Fleet) Settle(ctx context.Context) error { return f.SettleExcept(ctx, nil) }

// SettleExcept is Settle, but also succeeds if [Amiss] returns the tolerated error.
func (f *Fleet) SettleExcept(ctx context.Context, tolerated error) error {
	for {
		amiss := Amiss(ctx, f.Answering())
		if amiss == nil || errors.Is(amiss, tolerated) {
			return nil
		}
		if dead := f.Dead(); dead != "" {
			return errors.New(dead)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the nodes do not agree: %w", amiss)
		case <-time.After(settlePoll):
		}
	}
}

// ErrRaw means that all members have the same view and hold the partitions that they own, but some partitions still lack a
// copy or a permit.
var ErrRaw = errors.New("held, but not yet for good")

// ErrAside means that the cluster has settled with a node set aside, which has no partitions or
// replicas left.
var ErrAside = errors.New("set aside")

// Amiss returns why these members are not a settled cluster, see [Fleet.Settle]; nil if they are. The error is ErrRaw
// or ErrAside (errors.Is) only if there is no other reason.
func Amiss(ctx context.Context, members []*Node) error {
	var view uint64
	var raw, aside error
	for _, n := range members {
		ask, cancel := context.WithTimeout(ctx, time.Second)
		resp, err := n.Admin().Members(ask, &adminv1.MembersRequest{})
		cancel()
		if err != nil {
			return fmt.Errorf("%s does not answer: %w", n.Name, err)
		}
		if err := disagreement(resp, len(members)); errors.Is(err, ErrRaw) {
			raw = fmt.Errorf("%s says: %w", n.Name, err)
		} else if errors.Is(err, ErrAside) {
			aside = err
		} else if err != nil {
			return fmt.Errorf("%s says: %w", n.Name, err)
		}
		if id := resp.GetMembers()[0].GetViewId(); view == 0 {
			view = id
		} else if id != view {
			return fmt.Errorf("%s goes by view %x, %s by %x", n.Name, id, members[0].Name, view)
		}
	}
	return cmp.Or(raw, aside)
}

// disagreement returns what is missing in a node's answer about a cluster of so many nodes; nil if nothing is.
func disagreement(r *adminv1.MembersResponse, nodes int) error {
	if len(r.GetMembers()) != nodes {
		return fmt.Errorf("there are %d members, of %d nodes", len(r.GetMembers()), nodes)
	}
	if !r.GetAgree() {
		return errors.New("members do not agree")
	}
	held := uint32(0)
	var raw, aside error
	for _, m := range r.GetMembers() {
		held += m.GetHeld()
		isAside := m.GetState() == adminv1.NodeState_NODE_STATE_SET_ASIDE
		if isAside {
			aside = fmt.Errorf("%s is %w", m.GetName(), ErrAside)
		}
		switch {
		case m.GetError() != "":
			return fmt.Errorf("%s does not answer: %s", m.GetName(), m.GetError())
		case isAside && m.GetHeld()+m.GetCopies() > 0:
			return fmt.Errorf("%s is set aside, but has %d partitions and %d replicas", m.GetName(), m.GetHeld(), m.GetCopies())
		case !isAside && m.GetState() != adminv1.NodeState_NODE_STATE_SERVING:
			return fmt.Errorf("%s is %s", m.GetName(), m.GetState())
		case int(m.GetViewMembers()) != nodes:
			return fmt.Errorf("%s has a view of %d members, of %d nodes", m.GetName(), m.GetViewMembers(), nodes)
		case m.GetHeld() != m.GetOwned():
			return fmt.Errorf("%s owns %d partitions and holds %d", m.GetName(), m.GetOwned(), m.GetHeld())
		case m.GetUnsent() > 0:
			return fmt.Errorf("%s has counts of %d former holdings that nobody has taken over", m.GetName(), m.GetUnsent())
		case m.GetWaiting() > 0:
			raw = fmt.Errorf("%w: %s waits with %d partitions", ErrRaw, m.GetName(), m.GetWaiting())
		case m.GetUncopied() > 0 && nodes > 1:
			raw = fmt.Errorf("%w: %s holds %d partitions without a copy", ErrRaw, m.GetName(), m.GetUncopied())
		}
	}
	if held != r.GetPartitions() {
		return fmt.Errorf("%d of %d partitions are held", held, r.GetPartitions())
	}
	return cmp.Or(raw, aside)
}
