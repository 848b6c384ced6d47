package health

import (
	"testing"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func TestOnlyCertainClockDifferencesCount(t *testing.T) {
	at := func(name string, minMS, maxMS int64) *adminv1.Member {
		return &adminv1.Member{Name: name, ClockOffset: &adminv1.ClockOffset{MinMs: minMS, MaxMs: maxMS}}
	}
	for name, c := range map[string]struct {
		members []*adminv1.Member
		want    string
	}{
		"slow responses":    {[]*adminv1.Member{at("a", 0, 0), at("b", -9000, 1), at("c", 0, 9000)}, ""},
		"at the threshold":  {[]*adminv1.Member{at("a", 0, 0), at("b", 2000, 2500)}, ""},
		"no times":          {[]*adminv1.Member{{Name: "a"}, {Name: "b"}}, ""},
		"an unknown clock":  {[]*adminv1.Member{{Name: "a"}, at("b", 9000, 9001)}, ""},
		"one is behind":     {[]*adminv1.Member{at("a", 0, 0), at("b", -7300, -7000), at("c", -1, 1)}, "the nodes' clocks differ by 7s, with a, c ahead of b"},
		"two others differ": {[]*adminv1.Member{at("a", 0, 0), at("b", -1501, -1500), at("c", 1500, 1501)}, "the nodes' clocks differ by 3s, with c ahead of b"},
	} {
		if got := clockDifference(c.members); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
