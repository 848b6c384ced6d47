package decide

import (
	"context"
	"fmt"
	"hash/maphash"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/admission/admissiontest"
	"github.com/overten/sluice/server/metrics"
)

func TestACallThatRunsOutOfTimeOnAnOverloadedNodeIsRejected(t *testing.T) {
	for _, test := range []struct {
		overloaded, expired, batch bool
		outage, cause              string
		rejected                   bool
	}{
		{},
		{expired: true},
		{overloaded: true, rejected: true, cause: "deadline"},
		{overloaded: true, expired: true, rejected: true, cause: "canceled"},
		{overloaded: true, outage: "a peer is unreachable"},
		{batch: true},
		{batch: true, overloaded: true, rejected: true, cause: "deadline"},
		{batch: true, overloaded: true, outage: "a peer is unreachable"},
	} {
		synctest.Test(t, func(t *testing.T) {
			now, node := limiter.Instant(time.Hour), admissiontest.New()
			defer time.Sleep(time.Second) // for the last rounds
			defer node.SetRound(0)
			s := newService(t, &now, func(c *Config) {
				c.Cluster, c.Admission = new(flowRecorder), node.Controller
				c.WhyUndecided = func() string { return test.outage }
			})
			if test.overloaded {
				defer node.Saturate()()
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if test.expired {
				cancel()
			}
			r := &admission.Request{Context: ctx, Flow: new(admission.Flow), Arrived: time.Now(), Timeout: time.Second}
			method, isRejection := metrics.Check, IsRejection
			if test.batch {
				method, isRejection = metrics.CheckStream, func(err error) bool { return err.Error() == rpcerror.Overloaded().Error() }
			}
			c := s.Begin(r, method, "")
			_, err := c.One(Item{Key: "key", MayBeReport: true}) // which always gets past the queue
			if c.End(&err); err == nil || isRejection(err) != test.rejected || c.Rejected() != test.rejected {
				t.Errorf("%+v: %v", test, err)
			}
			if test.rejected {
				wantOneRejection(t, s, method, test.cause)
			}
		})
	}
}

func wantOneRejection(t *testing.T, s *Service, method metrics.Method, cause string) {
	t.Helper()
	page := httptest.NewRecorder()
	s.Metrics.Handler("").ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	if want := fmt.Sprintf("sluice_admission_rejections_total{cause=%q,method=%q} 1\n", cause, method); !strings.Contains(page.Body.String(), want) {
		t.Errorf("the metrics lack %s", want)
	}
}

// overloadedLeader is a cluster in which another node leads every key, and has no time.
type overloadedLeader struct{ overloaded }

func (overloadedLeader) Check(limiter.Key, *limiter.Tier, limiter.Cost, limiter.Instant) limiter.Decision {
	return limiter.Decision{}
}

func TestALeadersRejectionIsNotBlamedOnTheNodeThatForwarded(t *testing.T) {
	for _, method := range []metrics.Method{metrics.Check, metrics.CheckBatch, metrics.CheckStream} {
		synctest.Test(t, func(t *testing.T) {
			now := limiter.Instant(time.Hour)
			s := newService(t, &now, func(c *Config) { c.Cluster, c.Admission = overloadedLeader{}, admissiontest.New().Controller })
			r := &admission.Request{Context: t.Context(), Flow: new(admission.Flow), Arrived: time.Now(), Timeout: time.Second}
			c := s.Begin(r, method, "")
			_, err := c.One(Item{Key: "key"})
			if c.End(&err); !c.Rejected() || s.Metrics.AllRefusals() > 0 {
				t.Errorf("%v: %v, and this node reports %d rejections as its own", method, err, s.Metrics.AllRefusals())
			}
			wantOneRejection(t, s, method, "leader")
		})
	}
}

func TestOfTheEssentialCallsOnlyAReportIsDecidedAfterItsDeadline(t *testing.T) {
	for _, test := range []struct {
		age                     time.Duration
		hungUp, report, decided bool
	}{
		{age: 950 * time.Millisecond, decided: true},
		{age: time.Second},
		{hungUp: true},
		{age: time.Second, report: true, decided: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			now := limiter.Instant(time.Hour)
			s := newService(t, &now, func(c *Config) { c.Admission = admissiontest.New().Controller })
			r := &admission.Request{Context: t.Context(), Flow: new(admission.Flow), Arrived: time.Now().Add(-test.age), Timeout: time.Second}
			c, item := s.Begin(r, metrics.Check, ""), Item{Key: "key", MayBeReport: test.report}
			s.denied.add(&item, c.wall)
			if test.hungUp {
				s.Admission.Abandon(r)
			}
			_, err := c.One(item)
			if c.End(&err); (err == nil) != test.decided {
				t.Errorf("%+v: %v", test, err)
			}
		})
	}
}

func TestAKeyThatIsFirstDeniedWhileItsCallWaitsIsDecided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now, node := limiter.Instant(time.Hour), admissiontest.New()
		s := newService(t, &now, func(c *Config) { c.Admission = node.Controller })
		item, resume := Item{Key: "key"}, node.Stall()
		time.AfterFunc(950*time.Millisecond, func() { // too late for the queue
			s.denied.add(&item, s.Now())
			resume()
		})
		r := &admission.Request{Context: t.Context(), Flow: new(admission.Flow), Arrived: time.Now(), Timeout: time.Second}
		c := s.Begin(r, metrics.Check, "")
		_, err := c.One(item)
		if c.End(&err); err != nil {
			t.Error(err)
		}
	})
}

func TestAPauseIsNoOverloadForAnyKindOfCall(t *testing.T) {
	for method, call := range map[metrics.Method]func(*Call) error{
		metrics.Check:    func(c *Call) error { return c.Each([]Item{{Key: "a"}}, make([]Result, 1)) },
		metrics.CheckAll: func(c *Call) error { return c.Together([]Item{{Key: "a"}, {Key: "b"}}, make([]Result, 2)) },
		metrics.Usage:    func(c *Call) error { return c.forEachAdmitted(1, func(int) {}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			now := limiter.Instant(time.Hour)
			s := newService(t, &now, func(c *Config) { c.Admission = admissiontest.New().Controller })
			r := &admission.Request{Context: t.Context(), Flow: new(admission.Flow), Arrived: time.Now().Add(-time.Second), Timeout: time.Second}
			c := s.Begin(r, method, "")
			err := call(&c)
			if c.End(&err); err == nil || err.Error() != Stale().Error() || c.Rejected() || s.Metrics.AllRefusals() > 0 {
				t.Errorf("%v: %v, and %d rejections for overload", method, err, s.Metrics.AllRefusals())
			}
		})
	}
}

func TestHowLongADenialIsRemembered(t *testing.T) {
	keys, item, denied := deniedKeys{seed: maphash.MakeSeed()}, &Item{Key: "key"}, time.Unix(1_700_000_000, 0)
	keys.add(item, denied)
	for age, want := range map[time.Duration]bool{
		-time.Hour: false, -time.Microsecond: true, 0: true, 1999 * time.Millisecond: true, 2 * time.Second: false,
	} {
		if got := keys.has(item, denied.Add(age)); got != want {
			t.Errorf("after %v: got %t, want %t", age, got, want)
		}
	}
}

// canceledInAdmission is the context of a call whose caller leaves once the call has been described for admission.
type canceledInAdmission struct{ *admission.Request }

func (c canceledInAdmission) Err() error {
	if c.Checks > 0 {
		return context.Canceled
	}
	return nil
}

func TestACallThatIsCanceledWhileItWaitsCountsNothing(t *testing.T) {
	for name, decide := range map[string]func(*Call, []Item, []Result) error{"Each": (*Call).Each, "Together": (*Call).Together} {
		synctest.Test(t, func(t *testing.T) {
			now := limiter.Instant(time.Hour)
			s := newService(t, &now, func(c *Config) { c.Admission = admissiontest.New().Controller })
			r := &admission.Request{Context: t.Context(), Flow: new(admission.Flow), Arrived: time.Now(), Timeout: time.Second}
			c := s.Begin(canceledInAdmission{r}, metrics.CheckAll, "")
			err := decide(&c, []Item{{Key: "a"}, {Key: "b"}}, make([]Result, 2))
			if c.End(&err); err == nil || s.Table.Keys() != 0 {
				t.Errorf("%s counted %d keys, with the error %v", name, s.Table.Keys(), err)
			}
		})
	}
}
