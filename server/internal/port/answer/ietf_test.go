package answer

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
)

const day = 86_400_000

// resultOf returns what the fields need of a decision.
func resultOf(d *sluicev1.Decision) *decide.Result {
	r := &decide.Result{RetryAfter: ms(d.GetRetryAfterMs()), Windows: statesOf(d.GetWindows())}
	for _, name := range slices.Sorted(maps.Keys(d.GetMeters())) {
		m := d.GetMeters()[name]
		r.Meters = append(r.Meters, limiter.Meter{Name: name, Limit: m.GetLimit(), Windows: statesOf(m.GetWindows())})
	}
	return r
}

func ms(n uint32) time.Duration { return time.Duration(n) * time.Millisecond }

func statesOf(windows []*sluicev1.WindowState) (states []limiter.WindowState) {
	for _, w := range windows {
		per := map[sluicev1.Calendar]time.Duration{
			sluicev1.Calendar_CALENDAR_UNSPECIFIED: ms(w.GetPerMs()),
			sluicev1.Calendar_CALENDAR_DAY:         limiter.CalendarDay,
			sluicev1.Calendar_CALENDAR_MONTH:       limiter.CalendarMonth,
		}[w.GetCalendar()]
		states = append(states, limiter.WindowState{
			Limit: w.GetLimit(), Per: per, Remaining: w.GetRemaining(), Reset: ms(w.GetResetAfterMs()),
		})
	}
	return states
}

func TestFields(t *testing.T) {
	window := func(perMs, limit, remaining, resetAfterMs uint32) *sluicev1.WindowState {
		return &sluicev1.WindowState{PerMs: perMs, Limit: limit, Remaining: remaining, ResetAfterMs: resetAfterMs}
	}
	for name, c := range map[string]struct {
		retryAfterMs  *uint32
		windows       []*sluicev1.WindowState
		policy, limit string
	}{
		"allowed": {nil, []*sluicev1.WindowState{window(60_000, 100, 12, 6_001), window(day, 1000, 900, 7_200_000)},
			`"60s";q=100;w=60, "86400s";q=1000;w=86400`, `"60s";a=12;w=7, "86400s";a=900;w=7200`},
		"no whole seconds": {nil, []*sluicev1.WindowState{window(1500, 5, 4, 1500)}, `"1500ms";q=5`, `"1500ms";a=4;w=2`},
		// Retry-After is 7, and true: no item ends later.
		"denied by the minute": {proto.Uint32(6_001), []*sluicev1.WindowState{window(60_000, 100, 0, 6_001), window(day, 1000, 900, 7_200_000)},
			`"60s";q=100;w=60, "86400s";q=1000;w=86400`, `"60s";a=0;w=7, "86400s";a=900`},
		"denied by the day": {proto.Uint32(7_200_000), []*sluicev1.WindowState{window(60_000, 100, 99, 6_001), window(day, 1000, 0, 7_200_000)},
			`"60s";q=100;w=60, "86400s";q=1000;w=86400`, `"60s";a=99;w=7, "86400s";a=0;w=7200`},
		"not explained": {},
	} {
		h := make(http.Header)
		Set(h, Headers{Fields: true}.Append(nil, resultOf(&sluicev1.Decision{RetryAfterMs: c.retryAfterMs, Windows: c.windows})))
		if got := h.Get("RateLimit-Policy"); got != c.policy {
			t.Errorf("%s: RateLimit-Policy is %s, want %s", name, got, c.policy)
		}
		if got := h.Get("RateLimit"); got != c.limit {
			t.Errorf("%s: RateLimit is %s, want %s", name, got, c.limit)
		}
	}
}

// The clients of other languages write the same fields.
func TestSharedCases(t *testing.T) {
	text, err := os.ReadFile("../../../../clients/cases.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases struct {
		IETF []struct {
			Name     string
			Decision json.RawMessage
			Headers  map[string]string
		}
	}
	if err := json.Unmarshal(text, &cases); err != nil {
		t.Fatal(err)
	}
	for _, c := range cases.IETF {
		d, h := new(sluicev1.Decision), make(http.Header)
		if err := protojson.Unmarshal(c.Decision, d); err != nil {
			t.Fatal(err)
		}
		Set(h, Headers{Fields: true}.Append(nil, resultOf(d)))
		for name, want := range c.Headers {
			if got := h.Get(name); got != want {
				t.Errorf("%s: %s is %s, want %s", c.Name, name, got, want)
			}
		}
	}
	if len(cases.IETF) == 0 {
		t.Error("there are no cases")
	}
}
