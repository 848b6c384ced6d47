package clienttest_test

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
)

// A tokenLimiter is a node or a fake, with keys that have a limit of tokens.
type tokenLimiter struct {
	*testing.T
	client *client.Client
	fake   *clienttest.Limiter // nil for a node
}

// forNodeAndFake runs test against both, so that they are held to the same responses.
func forNodeAndFake(t *testing.T, test func(l tokenLimiter)) {
	t.Run("node", func(t *testing.T) { test(tokenLimiter{t, startNode(t), nil}) })
	t.Run("fake", func(t *testing.T) {
		fake := clienttest.New(t)
		test(tokenLimiter{t, fake.Client(), fake})
	})
}

// newKey gives key a limit of tokens, of which some are spent. It returns a reservation without amounts.
func (l tokenLimiter) newKey(key string, limit, spent uint32) client.AcquireRequest {
	l.Helper()
	if l.fake != nil {
		l.fake.LimitMeter(key, "tokens", limit)
	}
	tier := fmt.Sprintf("=100/1m;tokens=%d/1m", limit)
	if d, err := l.client.Check(l.Context(), client.CheckRequest{Key: key, Tier: tier, Meters: tokens(spent)}); err != nil || !d.Allowed {
		l.Fatalf("spending %d tokens: %+v, %v", spent, d, err)
	}
	return client.AcquireRequest{Key: key, Tier: tier, WithoutSlot: true}
}

// reserve asks each key for the tokens of a prompt and its answers.
func (l tokenLimiter) reserve(prompt, answers uint32, keys ...client.AcquireRequest) client.Grant {
	l.Helper()
	for i := range keys {
		keys[i].Meters, keys[i].MinMeters = tokens(max(prompt+answers, 1)), tokens(prompt)
	}
	g, err := l.client.AcquireAll(l.Context(), keys...)
	if err != nil {
		l.Fatal(err)
	}
	return g.Tightest()
}

func TestSharedReservations(t *testing.T) {
	text, err := os.ReadFile("../../clients/usage-cases.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases struct {
		Reservations []struct {
			Name                                           string
			Prompt, Answers, Limit, Used, Reserved, Fitted uint32
			Granted                                        bool
		}
	}
	if err := json.Unmarshal(text, &cases); err != nil || len(cases.Reservations) == 0 {
		t.Fatalf("%d cases, %v", len(cases.Reservations), err)
	}
	forNodeAndFake(t, func(l tokenLimiter) {
		for _, c := range cases.Reservations {
			key := l.newKey(c.Name, c.Limit, c.Used-c.Reserved)
			if c.Reserved > 0 {
				l.reserve(c.Reserved, 0, key)
			}
			left := c.Limit - c.Used
			if c.Granted {
				left -= c.Fitted
			}
			g := l.reserve(c.Prompt, c.Answers, key)
			if m := g.Decision.Meters["tokens"]; g.Granted != c.Granted || m.Fitted != c.Fitted || m.Remaining != left {
				l.Errorf("%s: granted %t with %+v, want %t with %d tokens", c.Name, g.Granted, m, c.Granted, c.Fitted)
			}
		}
	})
}

func TestTheWaitIsShortIfOnlyEstimatesAreInTheWay(t *testing.T) {
	forNodeAndFake(t, func(l tokenLimiter) {
		busy, spent, paid := l.newKey("busy", 1000, 900), l.newKey("spent", 1000, 1000), l.newKey("paid", 1000, 900)
		paid.Estimates = &[]string{}
		l.reserve(1, 500, busy)
		l.reserve(1, 500, paid)
		for name, test := range map[string]struct {
			denial client.Grant
			early  bool
		}{
			"the prompt would fit":         {l.reserve(100, 500, busy), true},
			"the prompt would not fit":     {l.reserve(101, 500, busy), false},
			"another key has nothing left": {l.reserve(1, 500, busy, spent), false},
			"the tokens are a fixed price": {l.reserve(1, 500, paid), false},
		} {
			wait := test.denial.Decision.EarlyRetryAfter
			if test.denial.Granted || (wait >= 10*time.Second && wait <= 20*time.Second) != test.early {
				l.Errorf("%s: %+v", name, test.denial)
			}
		}
	})
}
