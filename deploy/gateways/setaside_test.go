//go:build gateways

package gateways_test

import (
	"net/http"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// forOneNode is the edit of docs/gateway.md for an Envoy that can call only one node.
var forOneNode = edit{"healthy_panic_threshold: {value: 0}", "healthy_panic_threshold: {value: 50}"}

// Envoy avoids a node that is set aside, unless it has no other address. No request fails meanwhile.
func TestANodeIsSetAside(t *testing.T) {
	nodes, all := startProcesses(t)
	all.api = startAPI(t).at
	slow := nodes[2]
	grpcService := startService(t, all.grpc[2]).address
	httpService := startService(t, all.http[2]).address
	withChoice, withoutChoice := &day{t: t}, &day{t: t}
	add := func(d *day, name string, s setup) {
		d.gateways = append(d.gateways, &watched{gateway: envoy.start(t, s), policy: name})
	}
	one := before(all.grpc[2], all.http[2], all.api)
	one.edits = []edit{forOneNode}
	add(withChoice, "all nodes", all)
	add(withoutChoice, "one node", one)
	add(withoutChoice, "a Service", before(grpcService, httpService, all.api))

	withChoice.play("slow", 0, 0, slow.stutterUntilSetAside)
	testwait.Until(t, "the slow node gets no calls", func() bool {
		calls := slow.metrics("sluice_requests_total")
		withChoice.play("avoided "+newKey(), time.Second, 0, func() {})
		return slices.Equal(calls, slow.metrics("sluice_requests_total"))
	})
	withoutChoice.play("set aside", 3*time.Second, 0, func() {})
	if !slow.isSetAside() {
		t.Error("the node returned before the end of the test")
	}
}

func (n *process) stutterUntilSetAside() {
	for end := time.Now().Add(testwait.Deadline); !n.isSetAside(); {
		if time.Now().After(end) {
			n.t.Error("the node wasn't set aside")
			return
		}
		n.signal(syscall.SIGSTOP)
		<-time.After(80 * time.Millisecond)
		n.signal(syscall.SIGCONT)
		<-time.After(20 * time.Millisecond)
	}
}

func (n *process) isSetAside() bool {
	return slices.Contains(n.metrics("sluice_set_aside"), "sluice_set_aside 1")
}

// metrics returns the lines of the node's metrics that start with prefix.
func (n *process) metrics(prefix string) []string {
	page, err := do(n.t, http.MethodGet, "http://"+n.admin+"/metrics", "", "")
	if err != nil {
		n.t.Error(err)
	}
	return regexp.MustCompile("(?m)^"+prefix+".*").FindAllString(page.body, -1)
}
