package admin

import (
	"errors"
	"testing"
	"time"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func TestEachNewMemberReplacesOneThatVanishedBefore(t *testing.T) {
	up := func(d time.Duration) member { return member{Uptime: d} }
	for _, c := range []struct {
		members []member
		want    string
	}{
		{[]member{up(time.Hour), {err: errors.New("no answer")}}, "abc"},
		{[]member{up(time.Hour), up(2 * time.Minute)}, "bc"},
		{[]member{up(time.Second)}, "ac"},
		{[]member{up(2 * time.Minute), up(time.Minute + noticeTime)}, "c"},
	} {
		former := []*adminv1.FormerMember{{Name: "a", GoneMs: 600_000}, {Name: "b", GoneMs: 60_000}, {Name: "c", GoneMs: 5000, Left: true}}
		got := ""
		for _, f := range withoutReplaced(former, c.members) {
			got += f.GetName()
		}
		if got != c.want {
			t.Errorf("%v: %q, want %q", c.members, got, c.want)
		}
	}
}

func TestThePolicyMayBeOlderThan49Days(t *testing.T) {
	for age, want := range map[time.Duration]uint64{0: 0, time.Nanosecond: 1, 100 * 24 * time.Hour: 8_640_000_000} {
		m := member{PolicyAge: age}
		if got := m.toProto().GetPolicyAgeMs(); got != want {
			t.Errorf("%v are %d ms, want %d", age, got, want)
		}
	}
}
