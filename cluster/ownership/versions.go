package ownership

import (
	"slices"

	"github.com/overten/sluice/limiter"
)

// versions says what a state includes of each generation: all changes up to a number, as a version vector
// does. So a change that comes from two sides of a split is merged once, and its key is not denied too early. Without
// them in its snapshot, a copy that becomes the holder would have to ask for whole states.
type versions []Position

// maxVersions is how many generations are remembered: the first, and those that were added last. The first
// shows that two states have the same origin, however long they were apart.
const maxVersions = 64

// of returns the last change of generation g that the state includes. known is false if the state includes nothing of
// g, or if g was forgotten.
func (v versions) of(g Generation) (seq uint64, known bool) {
	for _, p := range v {
		if p.Gen == g {
			return p.Seq, true
		}
	}
	return 0, false
}

// include reports whether the state has all changes of a section that ended at the given version.
func (v versions) include(end limiter.Version) bool {
	return slices.ContainsFunc(v, func(p Position) bool { return p.Gen.hash() == end.Holder && p.Seq >= end.Seq })
}

// lackStartOf reports whether the state lacks changes that come before those in r, so that r is not enough for a merge.
// It is false if r has a whole state. Before the first change of a generation comes the state that it began with.
func (v versions) lackStartOf(r *MergeRequest) bool {
	if len(r.Earlier) > 0 {
		v = slices.Clone(v)
	}
	for _, l := range r.Earlier {
		if !v.lackStartOf(l.request()) {
			v.add(Position{l.Gen, l.Last})
		}
	}
	if has, known := v.of(r.Gen); known {
		return r.First > has+1 && has < r.Last
	}
	if r.First == 1 && len(r.Versions) == 1 {
		parent := r.Versions[0]
		has, known := v.of(parent.Gen)
		return !known || has < parent.Seq
	}
	return r.First > 0
}

// add records that the state includes the changes up to each of the given positions. Zero positions are
// ignored, and a lower number than the known one of a generation changes nothing. add changes v in place: to keep the
// present versions, clone them first.
func (v *versions) add(positions ...Position) {
	for _, p := range positions {
		v.addOne(p)
	}
}

// addOne records that the state includes the changes of generation p.Gen up to number p.Seq. It ignores the zero
// Position, and a number below the known one.
func (v *versions) addOne(p Position) {
	if p.Gen == (Generation{}) {
		return
	}
	for i := range *v {
		if (*v)[i].Gen == p.Gen {
			(*v)[i].Seq = max((*v)[i].Seq, p.Seq)
			return
		}
	}
	*v = append(*v, p)
	if len(*v) > maxVersions {
		*v = slices.Delete(*v, 1, 2)
	}
}
