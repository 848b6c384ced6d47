package health

import (
	"testing"
	"time"
)

func TestBrief(t *testing.T) {
	for text, want := range map[string][2]string{
		"0s": {"0s", "0s"}, "1.25s": {"1.2s", "2s"}, "59.9s": {"59s", "1m"}, "5m6s": {"5m6s", "5m6s"},
		"1h0m1s": {"1h0m", "1h1m"}, "24h": {"1d0h", "1d"}, "76h30m": {"3d4h", "3d5h"},
	} {
		d, _ := time.ParseDuration(text)
		if got := [2]string{Brief(d), BriefAtLeast(d)}; got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
