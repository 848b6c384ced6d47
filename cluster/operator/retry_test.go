package operator

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/limiter"
)

func TestOperatorsWaitForAPartitionThatMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errNotHeld := fmt.Errorf("not held: %w", limiter.ErrUndecided)
		other := errors.New("no answer")
		for _, last := range []error{nil, other, errNotHeld} {
			tries := 0
			got, err := untilDecided(t.Context(), func() (int, error) {
				if tries++; tries < 3 {
					return 0, errNotHeld
				}
				return tries, last
			})
			if !errors.Is(err, last) || (got == 3) == errors.Is(last, errNotHeld) {
				t.Errorf("with %v from the third try on: %v after %d tries", last, err, got)
			}
		}
	})
}
