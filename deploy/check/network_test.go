package check_test

import (
	"net/netip"
	"slices"
	"testing"

	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

// Ports of a node.
const (
	grpcPort   = 7070
	peerPort   = 7071
	httpPort   = 7080
	adminPort  = 7090
	gossipPort = 7946
)

// A caller opens connections to nodes. Without a namespace it is no pod with an address of its own:
// a machine, a pod with hostNetwork, or somebody outside of the cluster.
type caller struct {
	namespace string
	pod       labels.Set
	address   string
}

// callers are those whom a default installation meets.
func callers(releaseNamespace string) map[string]caller {
	return map[string]caller{
		"node":          {namespace: releaseNamespace, pod: labels.Set{"app.kubernetes.io/name": "sluice", "app.kubernetes.io/instance": "sluice"}, address: "10.244.0.2"},
		"neighbour":     {namespace: releaseNamespace, pod: labels.Set{"app": "gateway"}, address: "10.244.0.3"},
		"ingress-nginx": {namespace: "ingress-nginx", pod: labels.Set{"app.kubernetes.io/name": "ingress-nginx"}, address: "10.244.1.4"},
		"gateway":       {namespace: "gateways", pod: labels.Set{"app": "gateway"}, address: "10.244.1.5"},
		"prometheus":    {namespace: "monitoring", pod: labels.Set{"app.kubernetes.io/name": "prometheus"}, address: "10.244.1.6"},
		"host network":  {address: "192.168.0.7"},
	}
}

// reachable returns the TCP ports of a node, in order, that the policy opens to a caller.
func reachable(t *testing.T, policy *networking.NetworkPolicy, node *core.Container, from caller) (open []int32) {
	t.Helper()
	for _, port := range node.Ports {
		if protocol(port.Protocol) == core.ProtocolTCP && slices.ContainsFunc(policy.Spec.Ingress, func(rule networking.NetworkPolicyIngressRule) bool {
			return opens(rule.Ports, port) && letsIn(t, policy.Namespace, rule.From, from)
		}) {
			open = append(open, port.ContainerPort)
		}
	}
	slices.Sort(open)
	return open
}

// opens reports whether a rule with these ports is about the port. Without ports it is about all.
func opens(ports []networking.NetworkPolicyPort, port core.ContainerPort) bool {
	return len(ports) == 0 || slices.ContainsFunc(ports, func(p networking.NetworkPolicyPort) bool {
		sameProtocol := p.Protocol == nil || *p.Protocol == protocol(port.Protocol)
		return sameProtocol && (p.Port == nil || p.Port.StrVal == port.Name || p.Port.IntVal == port.ContainerPort)
	})
}

// letsIn reports whether a rule with these peers is about the caller. Without peers it is about everybody.
func letsIn(t *testing.T, policyNamespace string, peers []networking.NetworkPolicyPeer, from caller) bool {
	t.Helper()
	return len(peers) == 0 || slices.ContainsFunc(peers, func(peer networking.NetworkPolicyPeer) bool {
		if peer.IPBlock != nil {
			return netip.MustParsePrefix(peer.IPBlock.CIDR).Contains(netip.MustParseAddr(from.address))
		}
		if from.namespace == "" {
			return false
		}
		inNamespace := from.namespace == policyNamespace
		if peer.NamespaceSelector != nil {
			inNamespace = matches(t, peer.NamespaceSelector, labels.Set{core.LabelMetadataName: from.namespace})
		}
		return inNamespace && (peer.PodSelector == nil || matches(t, peer.PodSelector, from.pod))
	})
}

func matches(t *testing.T, selector *meta.LabelSelector, of labels.Set) bool {
	t.Helper()
	s, err := meta.LabelSelectorAsSelector(selector)
	if err != nil {
		t.Fatal(err)
	}
	return s.Matches(of)
}

// Only the release's namespace can call the nodes, unless the values say otherwise. Nodes' ports are for
// nodes only, and the admin port for those that are named.
func TestNetworkPolicyLetsGatewaysIn(t *testing.T) {
	gateways := []int32{grpcPort, httpPort}
	ownNamespace := map[string][]int32{"node": {grpcPort, peerPort, httpPort, gossipPort}, "neighbour": gateways}
	everybody := map[string][]int32{
		"node": {grpcPort, peerPort, httpPort, gossipPort}, "neighbour": gateways, "ingress-nginx": gateways,
		"gateway": gateways, "prometheus": gateways, "host network": gateways,
	}
	for _, test := range []struct {
		name string
		all  []object
		want map[string][]int32
	}{
		{"manifests", manifests(t), ownNamespace},
		{"default", objects(t, chart+"/ci/default-values.yaml"), ownNamespace},
		{"any", objectsOf(t, "networkPolicy: {gateways: any}"), everybody},
		{"strict", objects(t, chart+"/ci/strict-values.yaml"), map[string][]int32{
			"node": {peerPort, gossipPort}, "gateway": gateways, "prometheus": {adminPort},
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, node := nodes(t, test.all)
			policy := only[*networking.NetworkPolicy](t, test.all)[0]
			if !slices.Equal(policy.Spec.PolicyTypes, []networking.PolicyType{"Ingress", "Egress"}) {
				t.Errorf("the policy is about %v", policy.Spec.PolicyTypes)
			}
			for name, from := range callers(policy.Namespace) {
				if got := reachable(t, policy, node, from); !slices.Equal(got, test.want[name]) {
					t.Errorf("%s reaches %v, want %v", name, got, test.want[name])
				}
			}
		})
	}
}

// What the manual says to put into the manifests lets in whom it names.
func TestManualNarrowsTheNetworkPolicy(t *testing.T) {
	all := manifests(t)
	_, node := nodes(t, all)
	policy := only[*networking.NetworkPolicy](t, all)[0]
	var rules []networking.NetworkPolicyIngressRule
	if err := yaml.UnmarshalStrict([]byte(codeBlocks(t, manifestsReadme, "yaml")[0]), &rules); err != nil {
		t.Fatal(err)
	}
	for i, rule := range policy.Spec.Ingress {
		if rule.Ports[0].Port.StrVal == "grpc" {
			policy.Spec.Ingress = slices.Replace(policy.Spec.Ingress, i, i+1, rules...)
			break
		}
	}
	want := map[string][]int32{"node": {peerPort, gossipPort}, "ingress-nginx": {grpcPort, httpPort}, "prometheus": {adminPort}}
	for name, from := range callers(policy.Namespace) {
		if got := reachable(t, policy, node, from); !slices.Equal(got, want[name]) {
			t.Errorf("%s reaches %v, want %v", name, got, want[name])
		}
	}
}
