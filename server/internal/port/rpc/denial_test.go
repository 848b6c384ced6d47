package rpc

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// denied returns the log's lines of denials, without their time and identity, and forgets what is in the log.
func (r *rig) denied(t testing.TB) (lines []string) {
	t.Helper()
	all := r.log.Take()
	if strings.Contains(all, "secret-key") {
		t.Errorf("the log has a key: %s", all)
	}
	for line := range strings.Lines(all) {
		if _, what, ok := strings.Cut(strings.TrimSpace(line), "msg=denied "); ok {
			lines = append(lines, regexp.MustCompile(` identity=\S+`).ReplaceAllString(what, ""))
		}
	}
	return lines
}

// expect requires that the log has these lines of denials, as regular expressions.
func (r *rig) expect(t testing.TB, want ...string) {
	t.Helper()
	got := r.denied(t)
	if len(got) != len(want) {
		t.Errorf("the log has %q, want %q", got, want)
		return
	}
	for i := range got {
		if !regexp.MustCompile("^" + want[i] + "$").MatchString(got[i]) {
			t.Errorf("the log has %q, want %q", got[i], want[i])
		}
	}
}

// Two customers may have one name, and most have none.
func TestADenialIsLoggedWithTheKeysIdentity(t *testing.T) {
	r := serve(t, small)
	r.check(t, &sluicev1.CheckRequest{Key: "secret-key", Cost: proto.Uint32(4)})
	want := " identity=" + r.server.service.decider.Hasher.Key("secret-key").ID.String() + " "
	if lines := r.log.Lines("msg=denied"); len(lines) != 1 || !strings.Contains(lines[0], want) {
		t.Errorf("the log has %q, want %q", lines, want)
	}
}

func TestDenialsAreLoggedOnceASecond(t *testing.T) {
	r := serve(t, small)
	r.clock.add(time.Hour)
	deny := func(times int, tier string) {
		for range times {
			if r.check(t, &sluicev1.CheckRequest{Key: "secret-key", Tier: tier, Cost: proto.Uint32(3)}).GetAllowed() {
				t.Error("it is allowed")
			}
		}
	}
	r.check(t, &sluicev1.CheckRequest{Key: "secret-key", Cost: proto.Uint32(3)})
	r.expect(t)
	deny(5, "")
	r.expect(t, "call=Check tier=small reason=REASON_RATE_LIMITED retry_after=1m0s denials=1")
	r.clock.add(time.Second - 1)
	deny(2, "")
	r.expect(t)
	r.clock.add(1)
	deny(1, "")
	r.expect(t, "call=Check tier=small reason=REASON_RATE_LIMITED retry_after=59s denials=7")
	r.clock.add(time.Second)
	r.expect(t)

	// Another reason has a line of its own, and so has another tier.
	if _, err := r.Check(t.Context(), &sluicev1.CheckRequest{Key: "secret-key", Cost: proto.Uint32(4)}); err != nil {
		t.Fatal(err)
	}
	deny(1, "none")
	r.expect(t, "call=Check tier=small reason=REASON_COST_EXCEEDS_LIMIT denials=1", "call=Check tier=none reason=REASON_RATE_LIMITED retry_after=58s denials=1")
}

func TestDeniedRunsAreLoggedWithTheirIDs(t *testing.T) {
	r := serve(t, small)
	r.clock.add(time.Hour)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "x-request-id", "req-1")
	for i := range 3 {
		req := &sluicev1.AcquireRequest{Key: "secret-key", RunId: fmt.Sprintf("run-%d", i), TaskId: "task-7", TtlMs: 60_000}
		if _, err := r.Acquire(ctx, req); err != nil {
			t.Fatal(err)
		}
	}
	r.expect(t, `call=Acquire tier=small reason=REASON_CONCURRENCY_LIMITED retry_after=\S+ request_id=req-1 run_id=run-1 task_id=task-7 denials=1`)
}

func TestDenialsOfBatchesAreLogged(t *testing.T) {
	r := serve(t, small)
	r.clock.add(time.Hour)
	batch := new(sluicev1.CheckBatchRequest)
	for range 10 {
		batch.Checks = append(batch.Checks, &sluicev1.CheckRequest{Key: "secret-key"})
	}
	for range 2 {
		if _, err := r.CheckBatch(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
	}
	r.expect(t, "call=CheckBatch tier=small reason=REASON_RATE_LIMITED retry_after=1m0s denials=1")
	r.clock.add(time.Second)
	r.check(t, &sluicev1.CheckRequest{Key: "secret-key"})
	r.expect(t, "call=Check tier=small reason=REASON_RATE_LIMITED retry_after=59s denials=17")
}

// After a change of the policy the log has no earlier denial again.
func TestANewPolicyLogsNoDenialAgain(t *testing.T) {
	r := serve(t, small)
	r.clock.add(time.Hour)
	deny := func() { r.check(t, &sluicev1.CheckRequest{Key: "secret-key", Cost: proto.Uint32(1000)}) }
	deny()
	r.expect(t, "call=Check tier=small reason=REASON_COST_EXCEEDS_LIMIT denials=1")
	r.server.service.decider.SetPolicy(parsePolicy(t, small))
	deny()
	r.expect(t)
	r.server.service.decider.SetPolicy(parsePolicy(t, "tiers: {other: {windows: [{limit: 3, per: 1m}]}}"))
	r.server.service.decider.SetPolicy(parsePolicy(t, small))
	deny()
	r.expect(t, "call=Check tier=small reason=REASON_COST_EXCEEDS_LIMIT denials=1")
}
