package diagnosis

import (
	"log/slog"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/testkit/testlog"
)

func TestAnIncidentHasOneLineAMinuteForEachSubject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testlog.Log
		l, lines := NewLog(log.Logger(slog.LevelInfo)), 0
		for i, step := range []struct {
			wait     time.Duration
			incident Incident
			subject  string
			logged   bool
		}{
			{0, Unreachable, "x", true}, {time.Minute - 1, Unreachable, "x", false}, {0, Unreachable, "y", true}, {0, SlowPeer, "x", true},
			{1, Unreachable, "x", true}, {1, Unreachable, "x", false},
		} {
			time.Sleep(step.wait)
			if step.logged {
				lines++
			}
			if got := l.Report(step.incident, step.subject); got != step.logged || len(log.Lines("level=WARN")) != lines {
				t.Errorf("step %d: logged: %v, want %v and %d lines:\n%s", i, got, step.logged, lines, &log)
			}
		}
	})
}

func TestEachRefusalCountsThoughOneIsLogged(t *testing.T) {
	var log testlog.Log
	l := NewLog(log.Logger(slog.LevelInfo), "not_accepted")
	for range 3 {
		l.Refuse(RefusedPeer, "key_file", "x", "node", "x")
	}
	if got := l.Refusals(); !maps.Equal(got, map[string]uint64{"not_accepted": 0, "key_file": 3}) || len(log.Lines("node=x cause=key_file")) != 1 {
		t.Errorf("counted %v, and logged %s", got, &log)
	}
}
