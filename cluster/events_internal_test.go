package cluster

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/limiter"
)

func TestTheLogHasWhoJoinedAndLeft(t *testing.T) {
	views := ring.NewBuilder(71)
	build := func(members ...ring.Member) *ring.View {
		v, err := views.Build(members)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	a, b, c := ring.Member{Name: "a", Boot: 1}, ring.Member{Name: "b", Boot: 1}, ring.Member{Name: "c", Boot: 1}
	again := ring.Member{Name: "b", Boot: 2}
	for _, v := range []struct {
		old, now *ring.View
		want     string
	}{
		{nil, build(a), "members 1 was 0 joined [a] left [] partitions_moved 0"},
		{build(a), build(a, b, c), "members 3 was 1 joined [b c] left [] partitions_moved N"},
		{build(a, b, c), build(a, again), "members 2 was 3 joined [b] left [b c] partitions_moved N"},
	} {
		got := strings.Trim(fmt.Sprint(viewChange(v.old, v.now)[2:]), "[]")
		pattern, some := strings.CutSuffix(v.want, "N")
		if got != v.want && !(some && strings.HasPrefix(got, pattern) && !strings.HasSuffix(got, " 0")) {
			t.Errorf("logged is %q, want %q", got, v.want)
		}
	}
}

func TestLossesShareALine(t *testing.T) {
	var log testlog.Log
	var l losses
	logger := diagnosis.NewLog(log.Logger(slog.LevelInfo))
	now := limiter.Instant(1)
	l.log(logger, 0, 0, 0, ownership.LateCounts{}, now)
	l.log(logger, 3, 4, 1, ownership.LateCounts{}, now.Add(lossesEvery/2))
	if log.String() != "" {
		t.Errorf("logged too early: %s", &log)
	}
	l.log(logger, 5, 9, 2, ownership.LateCounts{Dropped: 4}, now.Add(lossesEvery))
	l.log(logger, 5, 9, 2, ownership.LateCounts{Dropped: 4}, now.Add(2*lossesEvery))
	if got := log.String(); strings.Count(got, "\n") != 4 || !strings.Contains(got, "partitions=4") || !strings.Contains(got, "partitions=5") || !strings.Contains(got, "partitions=7") || !strings.Contains(got, "partitions=2") {
		t.Errorf("logged is %s", got)
	}
}

// The log names the node whose data the table cannot read.
func TestTheLogNamesWhoseDataIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		var log testlog.Log
		n := begin(t, nw, "s", &log)
		request := ownership.MergeRequest{Gen: ownership.Generation{Number: 1, Name: "x", Boot: 1}, Last: 9, State: []byte("garbled")}
		for range 3 {
			(*handler)(n).HandleFrame("x", 1, &ownership.Frame{Stamp: n.Clock(), MergeRequests: []ownership.MergeRequest{request}})
		}
		if lines := len(log.Lines("node=x partition=0 error=")); lines != 1 {
			t.Errorf("it was logged %d times, want once", lines)
		}
	})
}

func TestFullLogsAreReportedOnceAnHour(t *testing.T) {
	var log testlog.Log
	var l losses
	logger := diagnosis.NewLog(log.Logger(slog.LevelInfo))
	first := limiter.Instant(1)
	for _, last := range []limiter.Instant{0, first, first, first.Add(overflowEvery / 2), first.Add(overflowEvery)} {
		l.logOverflow(logger, last)
	}
	if got := log.String(); strings.Count(got, "\n") != 2 {
		t.Errorf("logged is %s", got)
	}
}
