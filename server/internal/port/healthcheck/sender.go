// Package healthcheck identifies who sent a health check.
//
// A node that is set aside fails health checks so that load balancers choose another node. For two
// kinds of sender, a failure would do harm instead:
//
//   - Kubernetes would restart the pod, or block drains and rollouts.
//   - A gateway that checks an address shared by all nodes, such as a ClusterIP Service, would
//     consider the whole cluster down.
//
// When in doubt, a check passes, because a slow node is better than none.
package healthcheck

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
)

// Prefixes of user agents.
const (
	kubelet = "kube-probe/"
	envoy   = "Envoy/HC"
)

// Names are a node's name and its advertised host. Either may be empty.
type Names []string

// ChoosesOverHTTP reports whether the sender of r is deciding between this node and others.
func (n Names) ChoosesOverHTTP(r *http.Request) bool {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return !strings.HasPrefix(r.UserAgent(), kubelet) && n.isOwn(r.Host, local)
}

// ChoosesOverGRPC is ChoosesOverHTTP for a gRPC call. Its authority names the whole cluster, so
// Envoy's sample configuration sends the address as metadata. gRPC's own balancers can't do that.
func (n Names) ChoosesOverGRPC(ctx context.Context) bool {
	header := func(name string) string { return strings.Join(metadata.ValueFromIncomingContext(ctx, name), ",") }
	if agent := header("user-agent"); !strings.HasPrefix(agent, envoy) {
		return !strings.HasPrefix(agent, kubelet)
	}
	conn, ok := peer.FromContext(ctx)
	return ok && n.isOwn(header("x-sluice-address"), conn.LocalAddr)
}

// isOwn reports whether address, whose port is optional, is the one at which a check arrived, or
// has one of the names, with or without a domain.
func (n Names) isOwn(address string, arrivedAt net.Addr) bool {
	if arrivedAt == nil {
		return false
	}
	local, err := netip.ParseAddrPort(arrivedAt.String()) // listeners wrap the *net.TCPAddr
	if err != nil {
		return false
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host = strings.Trim(address, "[]")
	} else if port != strconv.Itoa(int(local.Port())) {
		return false
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip == local.Addr() || slices.Contains(n, host)
	}
	return host == "localhost" && local.Addr().IsLoopback() || slices.ContainsFunc(n, func(name string) bool {
		return name != "" && strings.HasPrefix(strings.ToLower(host)+".", strings.ToLower(name)+".")
	})
}
