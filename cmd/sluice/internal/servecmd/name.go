package servecmd

import (
	"fmt"
	"os"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/server"
)

// defaultName returns the name of a node that has neither --name nor stored counts.
func (f *serveFlags) defaultName() (string, error) {
	if f.hostname != "" {
		return f.hostname, nil
	}
	host, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("--name: is required, because the hostname can't be read: %w", err)
	}
	return host, nil
}

// inheritName returns c with the name that is stored in the data directory, if there is no --name and
// that name is not the hostname. A node can load only counts that have its own name, and a container
// gets a new hostname whenever it is recreated.
func (f *serveFlags) inheritName(c server.Config) (_ server.Config, ok bool) {
	if f.name != "" || f.dataDir == "" {
		return c, false
	}
	stored := cluster.StoredName(f.dataDir)
	if stored == "" || stored == c.Cluster.Name {
		return c, false
	}
	c.Log.Info("using the name in the data directory instead of the hostname", "name", stored, "hostname", c.Cluster.Name)
	heir := *c.Cluster
	heir.Name, heir.NameInherited = stored, true
	c.Cluster = &heir
	return c, true
}
