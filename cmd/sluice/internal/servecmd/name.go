package servecmd

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"

	"github.com/overten/sluice/cluster"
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

// useStoredName replaces the hostname in c with the name in the data directory, unless that is "". A node
// can load only counts that have its own name, and a container gets a new hostname whenever it is recreated.
func useStoredName(c *cluster.Config, stored string, log *slog.Logger) {
	switch stored {
	case "":
	case c.Name:
		c.NameSource = cluster.NameStored
	default:
		log.Info("using the name in the data directory instead of the hostname", "name", stored, "hostname", c.Name)
		c.Name, c.NameSource = stored, cluster.NameInherited
	}
}

// nameOfCopy returns the name for a node whose stored name is taken. A cloned machine may have kept its hostname too.
func nameOfCopy(hostname, stored string) string {
	if hostname != stored {
		return hostname
	}
	return fmt.Sprintf("%s-%04x", hostname, rand.N(1<<16))
}
