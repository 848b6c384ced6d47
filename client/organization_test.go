package client_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/keyname"
)

func TestCallsGoToTheHolderOfTheOrganization(t *testing.T) {
	clusterBubble(t, 3, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		ctx := t.Context()
		for i := range 9 {
			id := fmt.Sprint("org-", i)
			for _, req := range []client.CheckRequest{
				{Key: "k", Organization: id}, {Key: id, Tier: policy.OrganizationTier}, {Key: keyname.OrganizationKey(id), Tier: "pro"},
			} {
				_, err1 := c.Check(ctx, req)
				_, err2 := c.CheckAll(ctx, req)
				g, err3 := c.Start(ctx, client.RunRequest{Key: req.Key, Tier: req.Tier, Organization: req.Organization})
				pass(client.DefaultTTL / 2)
				if err := errors.Join(err1, err2, err3, g.Lease.Release(ctx)); err != nil {
					t.Fatal(err)
				}
				for _, method := range []string{"Check", "CheckAll", "Acquire", "Renew", "Release"} {
					calls := cluster.Calls(method)
					if got, want := calls[len(calls)-1].Node, cluster.OrganizationPartition(id)%3; got != want {
						t.Errorf("%s of %+v went to node %d, want %d", method, req, got, want)
					}
				}
			}
		}
	})
}

func TestKeysShareTheDenialsOfTheirOrganization(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Units = 5
		c := newClient(t, limiter, failOpen)
		check := func(key, organization string) client.Decision {
			d, err := c.Check(t.Context(), client.CheckRequest{Key: key, Organization: organization})
			if err != nil {
				t.Fatal(err)
			}
			return d
		}
		wantRepeated := func(when string) {
			t.Helper()
			if d := check("b", "acme"); d.Allowed || !d.Cached || d.Subject != client.OrganizationSubject {
				t.Errorf("%s, another key gets %+v", when, d)
			}
		}
		lease := acquire(t, c, client.AcquireRequest{Key: "c", Organization: "acme", RequestCost: client.Cost(5)})
		check("a", "acme")
		wantRepeated("after a denial")

		setOutage(limiter, unavailable)
		pass(2 * time.Second)
		wantRepeated("in an outage")
		if d := check("acme", ""); !d.Allowed {
			t.Errorf("an API key with the organization's name gets %+v", d)
		}
		setOutage(limiter, nil)

		if err := lease.Settle(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		if d := check("b", "acme"); !d.Allowed || !d.Decided() {
			t.Errorf("after a third key has given units back: %+v", d)
		}
	})
}

// The caller that takes the last unit makes the next denial without a node.
func TestDenialAfterTheLastUnitKeepsItsSubject(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Units, limiter.Wait = 3, time.Second
		c, req := newClient(t, limiter), client.CheckRequest{Key: "k", Organization: "acme"}
		other := acquire(t, newClient(t, limiter), client.AcquireRequest{Key: "other", RequestCost: client.Cost(3)})
		c.Check(t.Context(), req)
		if err := other.Settle(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		pass(limiter.Wait)
		c.Check(t.Context(), req)
		c.Check(t.Context(), req)
		if d, err := c.Check(t.Context(), req); err != nil || !d.Cached || d.Subject != client.OrganizationSubject {
			t.Errorf("%+v, %v", d, err)
		}
	})
}

func TestKeysShareTheAllowanceOfTheirOrganization(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, failOpen, client.WithAllowance(client.Allowance{PerKey: 1}))
		setOutage(limiter, unavailable)
		var passed []bool
		for i, organization := range []string{"acme", "acme", "acme", "other"} {
			d, _ := c.Check(t.Context(), client.CheckRequest{Key: fmt.Sprint(i), Organization: organization})
			passed = append(passed, d.Allowed)
		}
		if !slices.Equal(passed, []bool{true, true, false, true}) {
			t.Errorf("passed: %v", passed)
		}
	})
}

func TestRunIDsStayUniqueWithinTheirKey(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		run := func(key string) client.AcquireRequest {
			return client.AcquireRequest{Key: key, Organization: "acme", RunID: "job-1", NoJoin: true}
		}
		g, err := newClient(t, limiter).AcquireAll(t.Context(), run("a"), run("b"))
		if held := limiter.HeldBy("acme"); err != nil || !g.Granted || len(held) != 2 {
			t.Errorf("%+v, %v; the organization holds %v", g, err, held)
		}
	})
}

func TestWrongOrganizationIsNotSent(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, failOpen)
		for _, id := range []string{"\xff", strings.Repeat("o", 201)} {
			_, checkErr := c.Check(t.Context(), client.CheckRequest{Key: "k", Organization: id})
			_, runErr := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", Organization: id})
			for _, err := range []error{checkErr, runErr} {
				if e, ok := errors.AsType[*client.Error](err); !ok || e.Field != "/organization" {
					t.Errorf("%v", err)
				}
			}
		}
	})
}

func TestLostRunCostsItsOrganizationNothing(t *testing.T) {
	only := client.AcquireRequest{Key: "k", Organization: "acme", RunID: "r", RequestCost: client.Cost(4), Meters: tokens(500)}
	own, organization := only, only
	own.Organization = ""
	organization.Key, organization.Tier, organization.Organization, organization.PairLease = "acme", policy.OrganizationTier, "", true
	for name, reqs := range map[string][]client.AcquireRequest{"a key without limits": {only}, "a key with limits": {own, organization}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				limiter.After("AcquireAll", fakelimiter.Lose)
				_, err := newClient(t, limiter).AcquireAll(t.Context(), reqs...)
				if err == nil || limiter.MeterUsed("acme", "tokens") != 500 {
					t.Fatalf("%v; nothing was lost", err)
				}
				pass(time.Second)
				if used := limiter.MeterUsed("acme", "tokens"); used > 0 || limiter.Used() > 0 || len(limiter.Held()) > 0 {
					t.Errorf("%d tokens, %d units and the runs %v are counted", used, limiter.Used(), limiter.Held())
				}
			})
		})
	}
}

// acquirePair reserves 100 tokens of the key k and of its organization acme.
func acquirePair(t *testing.T, c *client.Client) client.AllGrant {
	t.Helper()
	g, err := c.AcquireAll(t.Context(),
		client.AcquireRequest{Key: "k", RunID: "r", Meters: tokens(100)},
		client.AcquireRequest{Key: "acme", Tier: policy.OrganizationTier, RunID: "r", Meters: tokens(100), PairLease: true})
	if err != nil || !g.Granted {
		t.Fatalf("%+v, %v", g, err)
	}
	return g
}

func TestPairedLeaseStandsForBoth(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		g := acquirePair(t, newClient(t, limiter))
		lease := g.Each[0].Lease
		if lease.ID() != g.Each[1].PairedLeaseID || g.Each[1].Lease != nil {
			t.Fatalf("%+v", g)
		}
		pass(time.Minute)
		if err := lease.Detach(t.Context()); err != nil {
			t.Fatal(err)
		}
		worker := newClient(t, limiter).Attach(lease.ID(), 0)
		pass(time.Minute)
		if held := limiter.Held(); len(held) != 2 {
			t.Errorf("held %v", held)
		}
		err := worker.SettleMeters(t.Context(), nil, tokens(7))
		if err != nil || len(limiter.Held()) > 0 || limiter.MeterUsed("k", "tokens") != 7 || limiter.MeterUsed("acme", "tokens") != 7 {
			t.Errorf("%v; held %v, and the organization has used %d", err, limiter.Held(), limiter.MeterUsed("acme", "tokens"))
		}
	})
}

func TestSettlingAPairOutdatesTheOrganizationsDenial(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.LimitMeter("acme", "tokens", 100)
		limiter.Units = 1
		c := newClient(t, limiter)
		g, req := acquirePair(t, c), client.CheckRequest{Key: "other", Organization: "acme", Meters: tokens(1)}
		c.Check(t.Context(), req)
		if d, _ := c.Check(t.Context(), req); !d.Cached {
			t.Fatalf("no denial is remembered: %+v", d)
		}
		if err := g.SettleMeters(t.Context(), nil, tokens(7)); err != nil {
			t.Fatal(err)
		}
		if d, err := c.Check(t.Context(), req); err != nil || !d.Allowed {
			t.Errorf("%+v, %v", d, err)
		}
	})
}
