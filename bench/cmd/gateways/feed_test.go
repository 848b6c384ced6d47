package main

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestTimeToHold(t *testing.T) {
	changed := time.Unix(100, 0)
	revoked := func(r reply) bool { return r.status == http.StatusUnauthorized }
	for name, test := range map[string]struct {
		statuses []int // one in each second, from the change on
		want     time.Duration
	}{
		"holds":                     {[]int{200, 401, 401}, time.Second},
		"the old answer comes back": {[]int{200, 401, 200, 401}, 3 * time.Second},
		"no response":               {[]int{401, 0, 401}, 2 * time.Second},
		"never holds":               {[]int{200, 401, 200}, never},
		"no replies":                {nil, never},
	} {
		var seen []sighting
		for i, status := range test.statuses {
			seen = append(seen, sighting{reply{status: status}, changed.Add(time.Duration(i) * time.Second)})
		}
		if got := timeToHold(seen, changed, revoked); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestJudgeUsage(t *testing.T) {
	idle := usage{cpu: 0.5, polls: 2}
	for name, test := range map[string]struct {
		full   usage
		missed int
	}{
		"cheap":        {usage{cpu: 1.5, keys: 300, polls: 2}, 0},
		"expensive":    {usage{cpu: 2.6, keys: 300, polls: 2}, 1},
		"no refreshes": {usage{cpu: 0.6, polls: 2}, 1},
		"no polls":     {usage{cpu: 1.5, keys: 300}, 1},
	} {
		c := &lookupCommand{active: 1_000_000, ttl: time.Hour}
		if c.judgeUsage(name, idle, test.full); c.missed != test.missed {
			t.Errorf("%s: %d targets were missed, want %d", name, c.missed, test.missed)
		}
	}
}

func TestLookupFlags(t *testing.T) {
	for args, want := range map[string]struct {
		active int // 0: the flags are invalid
		ttl    time.Duration
	}{
		"":                            {100_000, 30 * time.Second},
		"-feed":                       {1_000_000, time.Hour},
		"-feed -active 5000 -ttl 30s": {5000, 30 * time.Second},
		"-feed -active 1000":          {},
		"-feed -samples 0":            {},
		"-active 1000000":             {},
	} {
		c := new(lookupCommand)
		err := c.parse(strings.Fields(args), "root", "dir")
		if (err != nil) != (want.active == 0) || err == nil && (c.active != want.active || c.ttl != want.ttl) {
			t.Errorf("%q: got %d keys, ttl %v and error %v; want %+v", args, c.active, c.ttl, err, want)
		}
		if got := strings.Contains(c.lookupPolicy(), "changes_url"); got != strings.Contains(args, "-feed") {
			t.Errorf("%q: changes_url in the policy is %t", args, got)
		}
	}
}
