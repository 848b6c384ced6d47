package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/internal/testkit/pkitest"
)

// A deployment has replicas that join each other.
type deployment struct {
	t       *testing.T
	gateway *fakeGateway
	gossip  []string // the addresses that replicas join; each new replica takes the next one
	started int
	running []*replica
}

// add starts a replica, and does not wait until it is healthy.
func (d *deployment) add(keyFile string) *replica {
	r := startReplica(d.t, d.gateway.proxy(), append(d.gateway.environment(),
		"SLUICE_JOIN="+strings.Join(d.gossip, ","), "SLUICE_KEY_FILE="+keyFile, "SLUICE_GOSSIP="+d.gossip[d.started], "SLUICE_PEER=127.0.0.1:0"))
	d.started++
	d.running = append(d.running, r)
	return r
}

// awaitService waits until a new replica is healthy, and has the rules. On a busy machine it may be healthy first.
func (r *replica) awaitService() {
	r.t.Helper()
	r.await("is healthy", r.healthy)
	r.awaitLimit("user", 100)
}

// during runs change while each running replica is asked n times for each of the users. It adds what passes to the users' counts.
func (d *deployment) during(n int, passed []atomic.Int32, change func()) {
	var callers sync.WaitGroup
	defer callers.Wait()
	changed := make(chan struct{})
	defer close(changed)
	for _, r := range d.running {
		callers.Go(func() {
			for range n {
				for user := range passed {
					switch answer := r.ask(gatewayDomain, "user", fmt.Sprint("user-", user)); answer {
					case "OK":
						passed[user].Add(1)
					case "OVER_LIMIT":
					default:
						d.t.Errorf("the replica at %s answers %s", r.grpc, answer)
					}
					select { // spread the requests over the change
					case <-changed:
					case <-time.After(20 * time.Millisecond):
					}
				}
			}
		})
	}
	change()
}

// Three replicas let exactly 100 of a limit of 100 pass, while the rules change, the gateway is away, and each is replaced by a new one that
// starts first. There are enough users for each replica to hold some.
func TestReplicasOfRatelimitCountTogether(t *testing.T) {
	t.Parallel()
	g := startFakeGateway(t, pkitest.New(t, "gateway"))
	g.serve(map[string]uint32{"user": 100, "other": 1})
	key := pkitest.Write(t, filepath.Join(t.TempDir(), "key"), []byte("a secret for "+g.addr))
	d := &deployment{t: t, gateway: g}
	for range 6 {
		d.gossip = append(d.gossip, clitest.UnusedAddress(t))
	}
	for range 3 {
		d.add(key)
	}
	for _, r := range d.running {
		r.awaitService()
	}
	passed := make([]atomic.Int32, 16)
	change := func(other uint32) {
		g.serve(map[string]uint32{"user": 100, "other": other})
		for _, r := range d.running {
			r.awaitLimit("other", other)
		}
	}
	replaceOldest := func() {
		d.during(3, passed, func() { d.add(key).awaitService() })
		oldest := d.running[0]
		d.running = d.running[1:]
		d.during(3, passed, oldest.end)
	}

	d.during(3, passed, func() { change(2) })
	replaceOldest()
	d.during(3, passed, g.stop)
	replaceOldest() // the new one has only the others to get rules from
	g.start()
	d.during(3, passed, func() { change(3) })
	replaceOldest()
	d.during(10, passed, func() {}) // 81 have passed before

	for user := range passed {
		if got := passed[user].Load(); got != 100 {
			t.Errorf("%d requests of user %d have passed, want 100", got, user)
		}
	}
	last := d.running[2]
	last.await("reports a healthy cluster of three", func() bool {
		code, _, _ := command(t, "", "status", "--admin", last.admin, "--members", "3")
		return code == 0
	})
}
