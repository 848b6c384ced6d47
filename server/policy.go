package server

import (
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server/internal/reload"
)

// initPolicy sets n.reloader, and sets c.Policy to the policy with which the node starts: the one in
// c.PolicyFile, else c.Policy, else the default. It fails if the file is unreadable or invalid.
func (n *Node) initPolicy(c *Config) (err error) {
	if c.Policy == nil {
		c.Policy = policy.Default()
	}
	n.reloader, err = reload.New(reload.Config{
		PolicyFile: c.PolicyFile, Policy: c.Policy, EnvoySettings: envoySettings(c),
		Publish: func(next *reload.Snapshot) { n.publish(c, next) }, Metrics: n.metrics, Log: n.log,
		MembersLacking: n.membersLacking,
	})
	if err != nil {
		return err
	}
	c.Policy = n.currentPolicy()
	return nil
}

// membersLacking returns the members that don't know all these fields of a policy. There are none before
// the node has a cluster.
func (n *Node) membersLacking(fields []string) []peer.OlderMember {
	if n.cluster == nil {
		return nil
	}
	return n.cluster.MembersLacking(fields)
}

// currentPolicy returns the policy in use. It never blocks, and any goroutine may call it.
func (n *Node) currentPolicy() *policy.Policy { return n.reloader.Current().Policy }

// publish passes a new snapshot to the parts of a started node. Only n.reloader calls it.
func (n *Node) publish(c *Config, next *reload.Snapshot) {
	if n.cluster != nil {
		n.cluster.SetRules(next.ClusterRules()) // first, as calls may ask the cluster about new tiers and periods at once
	}
	if next.Policy == n.currentPolicy() {
		return
	}
	n.shareMemory(c, next.Policy)
	n.decider.SetPolicy(next.Policy)
	if n.admin != nil {
		n.admin.SetPolicy(next.Policy)
	}
}

// ReloadPolicy reads the policy file, and the files of Config.EnvoyConfig, again, whether they have changed or not, and applies
// each of the two by itself before it returns. Errors are logged. If the policy file has one, the old policy stays. If single
// rules for Envoy are wrong, these stay as they were or are left out, and the others are applied; if the files are unusable, all
// old rules stay. Without such files ReloadPolicy does nothing.
func (n *Node) ReloadPolicy() { n.reloader.ReloadFiles() }
