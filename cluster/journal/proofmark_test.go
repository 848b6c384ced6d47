package journal

import "testing"

func TestTheNextProcessLearnsThatTheProofWasDemanded(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.read()
	for i, process := range []struct {
		sets []bool // none: it is a release that doesn't know the file
		want bool
	}{
		{[]bool{true}, true},
		{[]bool{true, false}, false},
		{[]bool{false, true}, true},
		{nil, false},
	} {
		r.SetMembers([]string{"a"})
		r.write(statesBytes)
		for _, demands := range process.sets {
			r.SetDemandsProof(demands)
			r.write(statesBytes)
		}
		if r = r.restart(); r.Loaded().DemandedProof != process.want {
			t.Errorf("after process %d, which set %v: got %v", i, process.sets, !process.want)
		}
	}
}
