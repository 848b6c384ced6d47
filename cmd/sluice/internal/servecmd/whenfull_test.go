package servecmd

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/overten/sluice/limiter"
)

func TestWhenFull(t *testing.T) {
	for text, want := range map[string]limiter.WhenFull{"closed": limiter.Closed, "open": limiter.Open, "displace": limiter.Displace} {
		if got, err := parseWhenFull(text); err != nil || got != want {
			t.Errorf("%s: %d, %v; want %d", text, got, err, want)
		}
	}
	if _, err := parseWhenFull("half"); err == nil || !strings.Contains(err.Error(), "open, displace, closed") {
		t.Errorf("half: %v", err)
	}
	if got := NewServe("").Flags().Lookup("when-full").DefValue; got != "closed" {
		t.Errorf("the default is %s, want closed", got)
	}
}

// A node warns if displace would often find no key.
func TestDisplaceNeedsALargeTable(t *testing.T) {
	for _, test := range []struct {
		whenFull string
		maxKeys  int
		want     bool
	}{{"displace", 99_999, true}, {"displace", 100_000, false}, {"closed", 5, false}} {
		var log bytes.Buffer
		f := serveFlags{whenFull: test.whenFull, maxKeys: test.maxKeys, maxLeaseMiB: 1, whenLost: "open"}
		if _, err := f.config(slog.New(slog.NewTextHandler(&log, nil))); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(log.String(), "raise --max-keys"); got != test.want {
			t.Errorf("%+v: logged %q", test, &log)
		}
	}
}
