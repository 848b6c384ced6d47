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

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
)

// The node's ports choose the same limit for the plain headers as the clients do.
func TestSharedCallsOfOneKey(t *testing.T) {
	text, err := os.ReadFile("../../../../clients/cases.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases struct {
		Now     float64
		Several []struct {
			Name         string
			Keys, Status int
			Meters       map[string]limiter.Cost
			Response     json.RawMessage
			Headers      map[string]string // "": absent
			Body         *contract.Body
		}
	}
	if err := json.Unmarshal(text, &cases); err != nil {
		t.Fatal(err)
	}
	tested := 0
	for _, c := range cases.Several {
		if c.Keys != 1 {
			continue
		}
		tested++
		response, h := new(sluicev1.CheckResponse), make(http.Header)
		if err := protojson.Unmarshal(c.Response, response); err != nil {
			t.Fatal(err)
		}
		headers, denial := Headers{}.ForClient(nil, meteredResult(response.GetDecision(), c.Meters, time.UnixMilli(int64(cases.Now*1000))))
		Set(h, headers)
		for name, want := range c.Headers {
			if got := h.Get(name); got != want {
				t.Errorf("%s: %s is %q, want %q", c.Name, name, got, want)
			}
		}
		if c.Status == 0 && denial.Code != "" || c.Status != 0 && denial.Status() != c.Status || c.Body != nil && denial.Body() != *c.Body {
			t.Errorf("%s: the error is %+v, want %d %+v", c.Name, denial, c.Status, c.Body)
		}
	}
	if tested == 0 {
		t.Error("there are no cases")
	}
}

// meteredResult returns the result behind d, a decision at now about a check that takes these units of meters.
func meteredResult(d *sluicev1.Decision, units map[string]limiter.Cost, now time.Time) *decide.Result {
	r := &decide.Result{Decision: decisionOf(d), DecidedAt: now.UnixNano()}
	r.ResetUnix = contract.RateLimit{Reset: r.Reset}.ResetUnix(now)
	for _, name := range slices.Sorted(maps.Keys(units)) {
		r.Meters = append(r.Meters, limiter.Meter{Name: name, Cost: units[name], Decision: decisionOf(d.GetMeters()[name])})
	}
	return r
}

// A state is a Decision or a MeterState of the API.
type state interface {
	GetLimit() uint32
	GetRemaining() uint32
	GetResetAfterMs() uint32
	GetRetryAfterMs() uint32
	GetReason() sluicev1.Reason
}

func decisionOf(s state) limiter.Decision {
	return limiter.Decision{
		Allowed: s.GetReason() == 0, Reason: limiter.Reason(s.GetReason()), Limit: s.GetLimit(), Remaining: s.GetRemaining(),
		Reset:      time.Duration(s.GetResetAfterMs()) * time.Millisecond,
		RetryAfter: time.Duration(s.GetRetryAfterMs()) * time.Millisecond,
	}
}
