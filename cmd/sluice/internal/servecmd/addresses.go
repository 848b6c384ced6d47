package servecmd

import (
	"errors"
	"net"
	"slices"
	"syscall"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/server/trace"
)

// checkAddresses returns an error that names each flag with an invalid address or zone, or nil. It opens no port.
func (f *serveFlags) checkAddresses() error {
	errs := []error{
		checkListen("grpc", f.grpc, "7070"), checkListen("peer", f.peer, "7071"), checkListen("gossip", f.gossip, "7946"),
		checkOptional("http", f.http, "7080"), checkOptional("admin", f.admin, "7090"),
		checkOptional("healthcheck", f.healthcheck, "8080"), checkOptional("metrics", f.metrics, "9090"),
		cli.ForFlag("zone", gossip.CheckZone(f.zone)),
	}
	if f.advertise != "" {
		errs = append(errs, cli.ForFlag("advertise", address.Host(f.advertise)))
	}
	if f.traceEndpoint != "" {
		errs = append(errs, cli.ForFlag("trace-endpoint", trace.CheckEndpoint(f.traceEndpoint)))
	}
	for _, seed := range f.join {
		_, _, err := address.Dial(seed, "7946")
		errs = append(errs, cli.ForFlag("join", err))
	}
	return errors.Join(errs...)
}

// beyondLoopback returns the first of flags whose address other machines may reach, as "--peer 10.0.0.1:7071", or "" if there is
// none. flags are names without dashes: grpc, http, peer, gossip, admin or advertise. It skips those with an empty value. It
// blocks while it looks host names up, and counts one that it cannot find as reachable.
func (f *serveFlags) beyondLoopback(flags ...string) string {
	values := map[string]string{"grpc": f.grpc, "http": f.http, "peer": f.peer, "gossip": f.gossip, "admin": f.admin, "advertise": f.advertise}
	for _, flag := range flags {
		value := values[flag]
		if value == "" {
			continue
		}
		host, _, err := net.SplitHostPort(value)
		if err != nil {
			host = value
		}
		if ips, err := net.LookupIP(host); err != nil || slices.ContainsFunc(ips, func(ip net.IP) bool { return !ip.IsLoopback() }) {
			return "--" + flag + " " + value
		}
	}
	return ""
}

// checkListen returns an error with the flag's name if value is not an address to listen on. Where the error suggests
// an address without a known port, it uses usualPort.
func checkListen(flag, value, usualPort string) error {
	return cli.ForFlag(flag, address.Listen(value, usualPort))
}

// checkOptional is checkListen for a flag whose empty value means no such port.
func checkOptional(flag, value, usualPort string) error {
	if value == "" {
		return nil
	}
	return checkListen(flag, value, usualPort)
}

// errTaken returns an error if the TCP address addr is in use. To find out, it opens the port and closes it again. It returns nil
// for "", and if the port cannot be opened for another reason.
func errTaken(addr string) error {
	if addr == "" {
		return nil
	}
	lis, err := net.Listen("tcp", addr)
	if err == nil {
		return lis.Close()
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return address.ExplainListen(err)
	}
	return nil
}
