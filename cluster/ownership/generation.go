package ownership

import (
	"cmp"
	"fmt"
	"hash/fnv"

	"github.com/overten/sluice/limiter"
)

// A Generation names one holding of a partition. The number grows with each new holding.
type Generation struct {
	Number uint64 // from 1 on
	Name   string // of the holder
	Boot   uint64 // of the holder's process
}

// Compare returns -1, 0 or 1 if g is earlier than, the same as or later than o.
func (g Generation) Compare(o Generation) int {
	return cmp.Or(cmp.Compare(g.Number, o.Number), cmp.Compare(g.Name, o.Name), cmp.Compare(g.Boot, o.Boot))
}

// After reports whether g is later than o.
func (g Generation) After(o Generation) bool { return g.Compare(o) > 0 }

// epoch returns the epoch of leases that begins with g, from 1 to limiter.MaxEpoch. Two generations rarely
// have the same.
func (g Generation) epoch() limiter.Epoch {
	h := fnv.New32a()
	fmt.Fprint(h, g.Number, g.Boot, g.Name)
	return limiter.Epoch(h.Sum32())%limiter.MaxEpoch + 1
}

// hash returns a number that stands for g. It is never 0.
func (g Generation) hash() uint64 {
	h := fnv.New64a()
	fmt.Fprintln(h, g.Number, g.Boot, g.Name)
	return max(h.Sum64(), 1)
}

// String returns the generation as number@name, without the boot, or "none" for the zero Generation.
func (g Generation) String() string {
	if g == (Generation{}) {
		return "none"
	}
	return fmt.Sprintf("%d@%s", g.Number, g.Name)
}

// A Position says how fresh a state is: it includes all that generation Gen began with, and its changes up to
// number Seq. The zero Position stands for no state.
type Position struct {
	Gen Generation
	Seq uint64
}

// Compare returns -1, 0 or 1 if the state at p is less fresh than, as fresh as or fresher than that at o.
func (p Position) Compare(o Position) int {
	return cmp.Or(p.Gen.Compare(o.Gen), cmp.Compare(p.Seq, o.Seq))
}
