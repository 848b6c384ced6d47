package main

import (
	"strings"
	"testing"
)

func TestRatiosAreTakenWithinATurn(t *testing.T) {
	turns := []turn{{cost{10, 9}, cost{10, 3}}, {cost{30, 9}, cost{10, 3}}, {cost{80, 9}, cost{40, 3}}}
	var out strings.Builder
	err := report(&out, []result{
		{benchCase{name: "met", maxApp: 2}, turns},
		{benchCase{name: "missed", maxApp: 2, maxServers: 1.5}, turns},
	})
	if want := "| met | 30 | 10 | 2 (1 to 3) | ≤ 2 | 9 | 3 | 3 (3 to 3) |  |"; !strings.Contains(out.String(), want) {
		t.Errorf("the report lacks %q:\n%s", want, &out)
	}
	if err == nil || err.Error() != "targets were missed: missed" {
		t.Errorf("error: %v", err)
	}
}
