package stories

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/stacktest"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A step is one event or check of a story. It ends for all customers before the next begins.
type step interface{ play(*world) }

// send sends a request, and checks the response.
type send struct {
	kind kind
	by   whichKey
	run  string // names a job for later steps, and is its run ID
	want expectation
}

func (s send) play(w *world) { w.each(s.as) }

func (s send) as(c *customer) error {
	got, err := c.send(context.Background(), c.request(s.kind, s.by, s.run))
	if err != nil {
		return err
	}
	if s.run != "" {
		c.leases[s.run] = got.lease
	}
	return s.want.check(c, s.kind, got.visible)
}

// whileRetrying sends one request while another is being repeated on several connections.
type whileRetrying struct{ retry, other send }

func (s whileRetrying) play(w *world) {
	const connections, retries = 4, 6
	w.each(func(c *customer) error {
		var callers sync.WaitGroup
		errs := make([]error, connections)
		for i := range errs {
			callers.Go(func() {
				time.Sleep(time.Duration(i) * stacktest.Latency / 2)
				for range retries {
					errs[i] = cmp.Or(errs[i], s.retry.as(c))
					time.Sleep(stacktest.Latency / 2)
				}
			})
		}
		time.Sleep(3 * stacktest.Latency)
		err := s.other.as(c)
		callers.Wait()
		return cmp.Or(err, cmp.Or(errs...))
	})
}

// abandon sends a request that ends after the node has allowed it, but before that response arrives.
type abandon struct {
	kind kind
	how  ending
}

type ending int

const (
	canceled ending = iota // the customer hangs up
	timedOut               // the caller stops waiting for the node
)

func (s abandon) play(w *world) {
	w.each(func(c *customer) error {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		r := c.request(s.kind, first, "")
		var lost atomic.Bool
		stop := w.losses.lose(r.key, func() {
			lost.Store(true)
			if s.how == canceled {
				cancel()
			}
		})
		defer stop()
		got, err := c.send(ctx, r)
		switch {
		case s.how == canceled && errors.Is(err, context.Canceled):
		case err != nil:
			return err
		case !lost.Load():
			return fmt.Errorf("the node allowed nothing: got %v", got.visible)
		case got.status != http.StatusServiceUnavailable:
			return fmt.Errorf("got %v, although the node's response was lost", got.visible)
		}
		return nil
	})
}

// retry repeats the request of a job that is still running.
type retry struct{ run string }

func (s retry) play(w *world) {
	w.each(func(c *customer) error {
		got, err := c.send(context.Background(), c.request(job, first, s.run))
		if err != nil {
			return err
		}
		if want := c.way.status(http.StatusAccepted, true); got.status != want {
			return fmt.Errorf("got %v, want status %d", got.visible, want)
		}
		c.leases[s.run] = cmp.Or(got.lease, c.leases[s.run])
		return nil
	})
}

// renew has a worker renew the one lease ID of a job. An invalid ID in the same call shows that
// each ID gets one result, even if it stands for two leases.
type renew struct{ run string }

func (s renew) play(w *world) {
	w.each(func(c *customer) error {
		var res sluicev1.RenewResponse
		req := &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{
			{LeaseId: c.leases[s.run], TtlMs: leaseTTLMillis}, {LeaseId: "none", TtlMs: leaseTTLMillis},
		}}
		if err := w.worker(context.Background(), "Renew", req, &res); err != nil {
			return err
		}
		if r := res.GetResults(); len(r) != 2 || r[0].GetExpiresInMs() != leaseTTLMillis || r[1].GetError() == nil {
			return fmt.Errorf("Renew returned %v", &res)
		}
		return nil
	})
}

// finish has a worker settle the real cost of a job, with its one lease ID.
type finish struct {
	run          string
	cost, tokens uint32
}

func (s finish) play(w *world) {
	w.each(func(c *customer) error { return settleWith(w.worker, c.leases[s.run], &s.cost, s.tokens) })
}

// free has a worker end a job with DELETE, which leaves its reservation counted.
type free struct{ run string }

func (s free) play(w *world) {
	client, url := w.HTTPClient(), "http://"+w.workersNode().HTTPAddr()+"/v1/leases/"
	w.each(func(c *customer) error {
		res, body, err := client.Do(context.Background(), http.MethodDelete, url+c.leases[s.run], http.Header{"X-Sluice-Token": {stacktest.Token}}, nil)
		if err == nil && res.StatusCode != http.StatusNoContent {
			return fmt.Errorf("status %d, %s", res.StatusCode, body)
		}
		return err
	})
}

// counts checks what the nodes have counted, without using any way in.
type counts struct {
	plan used
	// key is the first key's own count in an organization. It must be zero if the key never had its
	// own limits.
	key used
}

type used struct{ requests, tokens, slots int }

func (s counts) play(w *world) {
	w.each(func(c *customer) error {
		got, want, key := counts{}, s, w.hasher.Key(c.keys[first])
		var planErr, keyErr error
		if c.startedAs == alone {
			got.plan, planErr = w.used(key, c.plan)
		} else {
			got.plan, planErr = w.used(w.hasher.Organization(c.organization), c.plan)
			got.key, keyErr = w.used(key, c.keyTier)
		}
		if c.startedAs != member {
			want.key = used{}
		}
		if err := cmp.Or(planErr, keyErr); err != nil || got == want {
			return err
		}
		return fmt.Errorf("counted %+v\n   want %+v", got, want)
	})
}

func (w *world) used(key limiter.Key, tierName string) (used, error) {
	ctx, node := context.Background(), w.Nodes[entryNode].Cluster().Operator()
	tier, _ := w.policy.Tier(tierName)
	windows := node.Peek(ctx, []limiter.KeyCheck{{Key: key, Tier: tier}, {Key: key.Meter(meter), Tier: tier.Meter(meter)}}, time.Second)
	leases, _, err := node.Leases(ctx, &key, 100)
	if err != nil || len(windows[0]) == 0 || len(windows[1]) == 0 {
		return used{}, fmt.Errorf("the counts can't be read: %v, %v", windows, err)
	}
	u := used{requests: int(windows[0][0].Used), tokens: int(windows[1][0].Used)}
	for _, lease := range leases {
		if !lease.NoSlot {
			u.slots++
		}
	}
	return u, nil
}

// wait lets time pass.
type wait time.Duration

func (d wait) play(*world) { time.Sleep(time.Duration(d)) }

// change edits the account in the policy or in the application's database. It takes 3 s, until cached
// lookups and denials have expired. With the feed it takes as long, but the edit comes 2 s before the end.
type change func(*account)

func (edit change) play(w *world) {
	end := time.Now().Add(lookupTTL + time.Second)
	if w.hasFeed {
		time.Sleep(time.Until(end) - feedDeadline)
	}
	edit.commit(w)
	time.Sleep(time.Until(end))
}

func (edit change) commit(w *world) {
	w.polls.closeFor(pollInterval)
	for _, c := range w.customers {
		edit(&c.account)
	}
	w.publish()
}

// loseNode kills a node without a handoff.
type loseNode struct{}

func (loseNode) play(w *world) {
	stacktest.Kill(w.Nodes[doomedNode])
	w.Nodes[doomedNode] = nil
}
