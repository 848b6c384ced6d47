package server

import (
	"errors"
	"fmt"
	"strings"

	"github.com/overten/sluice/internal/socket/address"
)

// checkAddresses returns an error that names each field of c with an invalid address, nil if there is none. GRPC and
// Cluster.Peer may be empty: the node then listens on any free port of all interfaces.
func (c *Config) checkAddresses() error {
	var errs []error
	checkOptional := func(field, at, usualPort string) {
		if at != "" {
			errs = append(errs, forField(field, address.Listen(at, usualPort)))
		}
	}
	checkOptional("GRPC", c.GRPC, "7070")
	checkOptional("HTTP", c.HTTP, "7080")
	checkOptional("Healthcheck", c.Healthcheck, "8080")
	checkOptional("Metrics", c.Metrics, "9090")
	if c.Cluster == nil {
		return errors.Join(errs...)
	}
	checkOptional("Admin", c.Admin, "7090")
	checkOptional("Cluster.Peer", c.Cluster.Peer, "7071")
	errs = append(errs, forField("Cluster.Gossip", address.Listen(c.Cluster.Gossip, "7946")))
	if c.Cluster.Advertise != "" {
		errs = append(errs, forField("Cluster.Advertise", address.Host(c.Cluster.Advertise)))
	}
	for _, seed := range seeds(c.Cluster.Join) {
		_, _, err := address.Dial(seed, "7946")
		errs = append(errs, forField("Cluster.Join", err))
	}
	return errors.Join(errs...)
}

// forField returns err with the name of the field, nil if err is nil.
func forField(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}

// seeds returns the addresses in join. Each string may have several, separated by commas. Blanks and empty addresses
// are left out.
func seeds(join []string) []string { return address.List(strings.Join(join, ",")) }
