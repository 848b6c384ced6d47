package api_test

import (
	"encoding/json"
	"flag"
	"maps"
	"os"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/overten/sluice/internal/testkit/testfill"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/api"
)

var update = flag.Bool("update", false, "rewrite "+everyFieldFile)

// everyFieldFile has decisions that together use every field of the API. The tests of the Go, Python and
// Node.js clients remove each field in turn, and fail if that makes no difference to what the caller gets.
const everyFieldFile = "../../../../clients/every-field.json"

func TestEveryFieldOfADecisionReachesTheClients(t *testing.T) {
	decisions := map[string]*sluicev1.Decision{}
	for zone, inZone := range map[string]bool{"in UTC": false, "in a time zone": true} {
		r := fullResult()
		chooseZone(r, inZone)
		decisions["a denial "+zone] = api.Decision(r)

		plain := limiter.Decision{Allowed: true, Exactness: r.Exactness, Limit: r.Limit, Remaining: r.Remaining, Reset: r.Reset}
		plain.ResetDate, plain.ResetAt = r.ResetDate, r.ResetAt
		decisions["an allowance "+zone] = api.Decision(&decide.Result{Decision: plain, ResetUnix: r.ResetUnix, Shadow: inZone})
	}
	decisions["an allowance by a fixed window"] = &sluicev1.Decision{Allowed: true, Limit: 2, ResetUnix: 900, ResetOffset: new(int32(0))}
	if unused := unusedFields(decisions); len(unused) > 0 {
		t.Errorf("no decision has %v", unused)
	}

	got := map[string]any{}
	for name, d := range decisions {
		var value any
		text, _ := protojson.Marshal(d)
		json.Unmarshal(text, &value)
		got[name] = value
	}
	text, _ := json.MarshalIndent(got, "", "  ")
	if text = append(text, '\n'); *update {
		os.WriteFile(everyFieldFile, text, 0o644)
	}
	if want, err := os.ReadFile(everyFieldFile); err != nil || string(want) != string(text) {
		t.Errorf("%s is not current: run this test with -update, and then the tests of the clients (%v)", everyFieldFile, err)
	}
}

// fullResult returns a denial with every field set. A test of package peer checks that they all
// survive forwarding.
func fullResult() *decide.Result {
	r := new(decide.Result)
	testfill.All(r)
	m := &r.Meters[0]
	r.Permit, m.Permit, m.MinCost, m.HasMinCost = 0, 0, 0, false // these stay with the node that has them

	// Clients need names, and values that the API defines.
	r.Allowed, r.Reason, r.Exactness, r.Subject = false, limiter.ReasonRateLimited, limiter.Degraded, contract.KeySubject
	r.DeniedCalendar, r.TierMeters, r.Lease = sluicev1.Calendar_CALENDAR_DAY, []string{"tokens"}, nil
	m.Name, m.Allowed, m.Reason, m.RetryAfter = "tokens", false, r.Reason, r.RetryAfter
	r.Windows[0].Per, m.Windows[0].Per = limiter.CalendarDay, limiter.CalendarMonth
	r.WouldDeny.Reason, r.WouldDeny.Subject, r.WouldDeny.Meters = r.Reason, r.Subject, r.Meters
	return r
}

// chooseZone keeps either the dates or the boundaries of r.
func chooseZone(r *decide.Result, inZone bool) {
	m := &r.Meters[0]
	for _, b := range []*limiter.Boundary{&r.ResetAt, &m.ResetAt, &r.Windows[0].EndAt, &m.Windows[0].EndAt} {
		if b.Offset = -b.Offset; !inZone {
			*b = limiter.Boundary{}
		}
	}
	if inZone {
		r.ResetDate, m.ResetDate = 0, 0
		r.Windows[0].End, m.Windows[0].End = 0, 0 // ends_unix would only repeat period_end, which clients prefer
	}
}

// unusedFields returns the fields of a Decision and of its parts that none of the decisions has.
func unusedFields(decisions map[string]*sluicev1.Decision) (unused []protoreflect.FullName) {
	used := map[protoreflect.FullName]bool{}
	for _, d := range decisions {
		protorange.Range(d.ProtoReflect(), func(p protopath.Values) error {
			if m, ok := p.Index(-1).Value.Interface().(protoreflect.Message); ok {
				for i := range m.Descriptor().Fields().Len() {
					field := m.Descriptor().Fields().Get(i)
					used[field.FullName()] = used[field.FullName()] || m.Has(field)
				}
			}
			return nil
		})
	}
	maps.DeleteFunc(used, func(_ protoreflect.FullName, isUsed bool) bool { return isUsed })
	return slices.Sorted(maps.Keys(used))
}
