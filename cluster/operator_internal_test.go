package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
)

func TestOperatorsWaitForAPartitionThatMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
