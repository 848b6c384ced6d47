package bitset

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestASetHasWhatWasAdded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		added := rapid.SliceOf(rapid.Uint16()).Draw(t, "added")
		var set Set[uint16]
		for _, n := range added {
			set.Add(n)
		}
		for _, n := range append(rapid.SliceOf(rapid.Uint16()).Draw(t, "others"), added...) {
			if want := slices.Contains(added, n); set.Has(n) != want {
				t.Errorf("Has(%d) is %t, want %t", n, !want, want)
			}
		}
		slices.Sort(added)
		if got, want := slices.Collect(set.All()), slices.Compact(added); !slices.Equal(got, want) {
			t.Errorf("the set has %v, want %v", got, want)
		}
	})
}
