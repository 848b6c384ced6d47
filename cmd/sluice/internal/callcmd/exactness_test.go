package callcmd

import (
	"testing"
	"time"

	"github.com/overten/sluice/client"
)

// A key that has lost its counts has no WarmUp.
func TestOneDegradedKeyIsNotHiddenByAWarmUp(t *testing.T) {
	warming := client.Decision{Exactness: client.Degraded, Windows: []client.WindowState{{WarmUp: time.Minute}}}
	for exactness, want := range map[client.Exactness]time.Duration{client.Exact: time.Minute, client.Degraded: 0, client.Recovering: 0} {
		if got := warmUpOf(warming, client.Decision{Exactness: exactness, Windows: []client.WindowState{{}}}); got != want {
			t.Errorf("next to a key that is %v: %v, want %v", exactness, got, want)
		}
	}
}
