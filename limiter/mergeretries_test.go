package limiter

import "testing"

// twins splits the network while an acquisition is in flight, and has both sides grant it.
func (r *splitRig) twins() (near, far LeaseRef) {
	r.use(r.near, nearKey, 5000)
	r.split(true)
	near = r.reserve(r.near, nearKey)
	r.runs--
	return near, r.reserve(r.far, nearKey)
}

func TestAnAcquisitionThatBothSidesHaveGrantedCountsOnce(t *testing.T) {
	for _, hasNear := range []bool{true, false} {
		for _, releasesEarly := range []bool{true, false} {
			eachRepair(t, func(r *splitRig, repair func() []*Table) {
				near, ref := r.twins()
				side := r.far
				if hasNear {
					ref, side = near, r.near
				}
				if releasesEarly {
					r.settle(side, ref, 7, true)
					r.wait(2 * MaxTTL)
				}
				for _, table := range repair() {
					if !releasesEarly {
						r.want(table, nearKey, 5000+splitEstimate, 1)
						r.renew(table, ref)
						r.settle(table, ref, 7, true)
					}
					r.want(table, nearKey, 5007, 0)
				}
			})
		}
	}
}

func TestACanceledTwinLeavesTheOtherOneAlone(t *testing.T) {
	eachRepair(t, func(r *splitRig, repair func() []*Table) {
		r.pending = true
		near, far := r.twins()
		if released, _, _ := r.far.Cancel(far, tokens(0), r.now); !released {
			r.Fatal("the lease was not canceled")
		}
		for _, table := range repair() {
			r.want(table, nearKey, 5000+splitEstimate, 1)
			r.settle(table, near, 7, true)
			r.want(table, nearKey, 5007, 0)
		}
	})
}
