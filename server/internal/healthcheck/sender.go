// Package healthcheck tells the senders of health checks apart.
//
// A node that is set aside fails health checks so that load balancers choose another node. For two
// kinds of sender, a failure would do harm instead:
//
//   - Kubernetes would restart the pod, or block drains and rollouts.
//   - A gateway that checks an address shared by all nodes, such as a ClusterIP Service, would
//     consider the whole cluster down.
package healthcheck

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// IsKubelet reports whether a user agent is that of Kubernetes' HTTP and gRPC probes.
func IsKubelet(userAgent string) bool { return strings.HasPrefix(userAgent, "kube-probe/") }

// ChoosesNodes reports whether r comes from a load balancer that addresses this node in particular:
// by the address at which r arrived, or by one of the node's names, with or without a domain. When
// in doubt it returns false, because a slow node is better than none.
func ChoosesNodes(r *http.Request, names ...string) bool {
	local, ok := localAddress(r)
	if !ok || IsKubelet(r.UserAgent()) {
		return false
	}
	host, port, err := net.SplitHostPort(r.Host)
	if err != nil {
		host = strings.Trim(r.Host, "[]")
	} else if port != strconv.Itoa(int(local.Port())) {
		return false
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip == local.Addr() || slices.Contains(names, host)
	}
	return host == "localhost" && local.Addr().IsLoopback() || slices.ContainsFunc(names, func(name string) bool {
		return name != "" && strings.HasPrefix(strings.ToLower(host)+".", strings.ToLower(name)+".")
	})
}

// localAddress parses the address, because the port's listener wraps it in a type of its own.
func localAddress(r *http.Request) (netip.AddrPort, bool) {
	address, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if !ok {
		return netip.AddrPort{}, false
	}
	parsed, err := netip.ParseAddrPort(address.String())
	return parsed, err == nil
}
