package restorecmd

import (
	"fmt"

	"github.com/overten/sluice/cluster/journal"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server"
)

// An origin says which node and cluster a backup must be from. A node can't use any other, so restoring
// one would only take its counts away.
type origin struct {
	node   string  // "" if any node will do
	secret *uint64 // a fingerprint; nil if any secret will do

	// These end the errors. They say where the expected value comes from, and what to do.
	nodeAdvice, secretAdvice string
}

// expectedOrigin returns the origin that the flags ask for. What they leave open follows from the counts
// that a restore would replace.
func (f *flags) expectedOrigin() (origin, error) {
	var o origin
	if owner := f.currentOwner(); owner != "" {
		o.node, o.secret = owner, new(journal.SecretFingerprint(f.dataDir))
		o.nodeAdvice = fmt.Sprintf("%s belongs to %q. "+
			"Use this node's own backup, or confirm the backup's name with --name", f.dataDir, owner)
		o.secretAdvice = fmt.Sprintf("the counts in %s. "+
			"If the node will use the backup's secret, pass that with --key-file", f.dataDir)
	}
	if f.name != "" {
		o.node, o.nodeAdvice = f.name, fmt.Sprintf("--name is %q. Use this node's own backup", f.name)
	}
	if f.keyFile != "" {
		secret, err := server.ReadSecret(f.keyFile)
		if err != nil {
			return o, fmt.Errorf("--key-file: %w", err)
		}
		secrets, err := limiter.NewSecrets(secret)
		if err != nil {
			return o, fmt.Errorf("--key-file: %w", err)
		}
		o.secret = new(secrets.Fingerprint())
		o.secretAdvice = "--key-file. Use the secret that the cluster had at the time of the backup"
	}
	return o, nil
}

func (f *flags) currentOwner() string {
	if f.check {
		return ""
	}
	return journal.Owner(f.dataDir)
}

func (o origin) check(b *journal.Backup) error {
	switch {
	case o.node != "" && b.Node != o.node:
		return fmt.Errorf("%s is from the node %q, but %s", b.Dir, b.Node, o.nodeAdvice)
	case o.secret != nil && b.Keys != *o.secret:
		return fmt.Errorf("%s has another cluster secret than %s", b.Dir, o.secretAdvice)
	}
	return nil
}

// checkOneCluster fails unless the backups are from different nodes of one cluster.
func checkOneCluster(backups []*journal.Backup) error {
	dirs := make(map[string]string) // by node
	for _, b := range backups {
		if first := backups[0]; b.Keys != first.Keys || len(b.Has) != len(first.Has) {
			return fmt.Errorf("%s and %s are from different clusters, or the cluster secret changed in between", first.Dir, b.Dir)
		}
		if other, seen := dirs[b.Node]; seen {
			return fmt.Errorf("%s and %s are both from the node %q. Name one backup of each node", other, b.Dir, b.Node)
		}
		dirs[b.Node] = b.Dir
	}
	return nil
}
