package gossip

import (
	"net/netip"
	"testing"
	"time"
)

// A forgotten node is neither listed nor dialled, also if gossip notices its end only afterwards. Its next process is missed again.
func TestForget(t *testing.T) {
	now, addr := time.Now(), netip.MustParseAddrPort("127.0.0.1:1")
	for _, noticed := range []bool{true, false} {
		r := newRoster("a")
		r.present("b-1", Meta{Name: "b", Boot: 7}, addr)
		if noticed {
			r.gone("b-1", now)
		}
		if first, second := r.forget("b"), r.forget("b"); !first || second || !r.isForgotten("b") {
			t.Errorf("noticed %v: forget returns %v, then %v; isForgotten %v", noticed, first, second, r.isForgotten("b"))
		}
		r.gone("b-1", now)
		if _, missing := r.addresses(); len(missing) > 0 || len(r.former(now)) > 0 || r.highest("b") != 7 {
			t.Errorf("noticed %v: dials %v, lists %v, has the boot number %d", noticed, missing, r.former(now), r.highest("b"))
		}
		r.present("b-2", Meta{Name: "b", Boot: 8}, addr)
		if r.isForgotten("b") {
			t.Errorf("noticed %v: the next process is forgotten", noticed)
		}
		r.gone("b-2", now)
		if len(r.former(now)) != 1 {
			t.Errorf("noticed %v: lists %v after the next process", noticed, r.former(now))
		}
	}
}
