package main

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/client"
)

// The log for people has periods as a policy file has them. That for programs has nanoseconds.
func TestPeriodsInTheLog(t *testing.T) {
	for format, want := range map[string]string{"text": " retry_after=1d\n", "json": `"retry_after":86400000000000}`} {
		var out strings.Builder
		log, err := (&logFlags{level: "info", format: format}).logger(&out)
		if err != nil {
			t.Fatal(err)
		}
		log.Info("denied", slog.Duration("retry_after", 24*time.Hour))
		if !strings.Contains(out.String(), want) {
			t.Errorf("%s: %q lacks %q", format, out.String(), want)
		}
	}
}

// A run holds a lease. The help has no third word for these.
func TestHelpSpeaksOfRunsAndLeases(t *testing.T) {
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		if help := cmd.Short + cmd.Long + cmd.UsageString(); strings.Contains(strings.ToLower(help), "slot") {
			t.Errorf("the help of %s speaks of slots:\n%s", cmd.Name(), help)
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(newRoot())
}

func TestWaitsAndReasonsForPeople(t *testing.T) {
	for wait, want := range map[time.Duration]string{
		41291 * time.Millisecond: "41.291s", 61001 * time.Millisecond: "1m1s", 24*time.Hour + time.Millisecond: "1d",
		719*time.Hour + 57*time.Minute + 47739*time.Millisecond: "29d23h57m47s",
	} {
		var out strings.Builder
		printDecision(&out, client.Decision{Reason: client.ConcurrencyLimited, Reset: wait, RetryAfter: wait}, false, time.Unix(0, 0))
		for _, part := range []string{"denied: too many runs\n", " in " + want + ",", "retry after  " + want + "\n"} {
			if !strings.Contains(out.String(), part) {
				t.Errorf("%v: %q lacks %q", wait, out.String(), part)
			}
		}
	}
}
