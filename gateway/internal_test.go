package gateway

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/customer/policy"
)

// The gateway's own counter limits addresses as a node does, and removes idle ones.
func TestAddressCounter(t *testing.T) {
	tier, _ := policy.Default().Tier("free")
	c, err := newAddressCounter(tier)
	if err != nil {
		t.Fatal(err)
	}
	now := c.origin
	for range 10 {
		if d := c.check("a", now); !d.Allowed {
			t.Fatal("denied within the limit")
		}
	}
	d := c.check("a", now.Add(time.Second))
	if d.Allowed || d.RetryAfter != 59*time.Second || !d.Decided() {
		t.Errorf("decision is %+v", d)
	}
	if !c.check("b", now).Allowed {
		t.Error("one address counts for another")
	}
	if !c.check("a", now.Add(60*time.Second)).Allowed {
		t.Error("denied after a minute")
	}
	later := now.Add(time.Hour)
	for range 100 {
		c.check("c", later)
	}
	if n := c.table.Keys(); n != 1 {
		t.Errorf("%d addresses are held, want 1", n)
	}
}

// A shadow tier does not deny addresses.
func TestAddressCounterOfAShadowTier(t *testing.T) {
	p, err := policy.Parse([]byte("tiers: {seen: {windows: [{limit: 1}], shadow: true}}\ndefault_tier: seen\n"))
	if err != nil {
		t.Fatal(err)
	}
	c, err := newAddressCounter(p.DefaultTier())
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if d := c.check("a", c.origin); !d.Allowed || d.Remaining != 0 {
			t.Errorf("decision is %+v", d)
		}
	}
}

// A ceiling that was lifted does nothing, even if its time is up.
func TestCeiling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var set, lifted ceiling
		calls := 0
		rc := http.NewResponseController(nil)
		set.set(time.Second, rc, func() { calls++ })
		lifted.set(time.Second, rc, func() { t.Error("a lifted ceiling ended something") })
		if set.reached() {
			t.Error("reached at once")
		}
		lifted.lift()
		synctest.Sleep(time.Minute)
		if calls != 1 || !set.reached() || lifted.reached() {
			t.Errorf("%d calls", calls)
		}
		new(ceiling).lift()
	})
}

// A writer that only remembers its deadline.
type deadlineWriter struct {
	http.ResponseWriter
	deadline time.Time
}

func (w *deadlineWriter) SetWriteDeadline(t time.Time) error {
	w.deadline = t
	return nil
}

// The client has the rest of the ceiling's time to receive the last bytes, and at least a second.
func TestLastBytesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c ceiling
		var w deadlineWriter
		begun := time.Now()
		c.set(10*time.Second, http.NewResponseController(&w), func() {})
		c.lift()
		for after, want := range map[time.Duration]time.Duration{
			0: 10 * time.Second, 9 * time.Second: 10 * time.Second, 20 * time.Second: 21 * time.Second,
		} {
			c.boundLastBytes(begun.Add(after))
			if got := w.deadline.Sub(begun); got != want {
				t.Errorf("settled after %v: they have until %v, want %v", after, got, want)
			}
		}
	})
}
