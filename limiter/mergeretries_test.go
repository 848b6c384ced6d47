package limiter

import (
	"strings"
	"testing"
	"time"
)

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

// An acquisition for several keys is tried again and again while another key's leader is missing. The
// client ends up with the lease of the last "far", if there is one. Other tries are canceled, or reach the near side
// late because they were stuck in the network.
func TestCanceledTriesLeaveTheGrantedLeaseAlone(t *testing.T) {
	for _, order := range []string{
		"far near cancel repair", "far near repair cancel", "near far repair cancel", "far repair near cancel",
		"far cancel far repair", "far cancel far cancel far repair", "near cancel far repair",
		"far cancel far near cancel repair", "far cancel far near repair cancel",
		"far near cancel near cancel repair", "far near cancel near repair cancel",
		"near split cancel near repair",
	} {
		t.Run(order, func(t *testing.T) {
			eachRepair(t, func(r *splitRig, repair func() []*Table) {
				r.use(r.near, nearKey, 5000)
				r.pending = true
				if !strings.Contains(order, "split") {
					r.split(true)
				}
				leader, granted := r.tryInOrder(order, repair)
				r.want(leader, nearKey, 5000+splitEstimate, 1)
				r.settle(leader, granted, 7, true)
				r.want(leader, nearKey, 5007, 0)
			})
		})
	}
}

// A pending lease is replicated just before the split. The old leader cancels it, and the new leader grants
// it to a retry. The new leader then wins the merge.
func TestACancelLeavesALeaseThatARetryHasJoinedOnTheOtherSide(t *testing.T) {
	for _, byLog := range []bool{true, false} {
		for _, releasesEarly := range []bool{true, false} {
			r := newSplitRig(t)
			r.use(r.near, nearKey, 5000)
			r.pending = true
			_, granted := r.tryInOrder("near split cancel far", nil)
			if releasesEarly {
				r.settle(r.far, granted, 7, true)
			}
			for _, table := range []*Table{r.far, r.merge(r.far, r.near, byLog)} {
				if !releasesEarly {
					r.want(table, nearKey, 5000+splitEstimate, 1)
					r.settle(table, granted, 7, true)
				}
				r.want(table, nearKey, 5007, 0)
			}
		}
	}
}

// tryInOrder makes the tries of one acquisition. A cancel undoes the near side's try, if it has one.
func (r *splitRig) tryInOrder(order string, repair func() []*Table) (leader *Table, granted LeaseRef) {
	var late *LeaseRef
	leader = r.near
	run := r.runs
	for step := range strings.FieldsSeq(order) {
		var err error
		switch r.runs = run; {
		case step == "far":
			granted = r.reserve(r.far, nearKey)
		case step == "near":
			late = new(r.reserve(leader, nearKey))
		case step == "split":
			r.split(true)
		case step == "repair":
			leader = repair()[0]
		case late != nil:
			_, _, err = leader.Cancel(*late, tokens(0), r.now)
		default:
			_, _, err = r.far.Cancel(granted, tokens(0), r.now)
		}
		r.must(err)
		r.wait(10 * time.Millisecond)
	}
	if !strings.Contains(order, "far") {
		granted = *late
	}
	return leader, granted
}
