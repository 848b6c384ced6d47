package limiter

// A leaseVerdict is what a merge has decided about a lease of the other state before its first batch.
// It also holds for the lease's reservations in meters.
type leaseVerdict uint8

const (
	leaseAdopted     leaseVerdict = iota + 1 // the partition has adopted it: see adoptStoredLeases
	leaseJoined                              // its twin was given back here, so it is no longer pending
	leaseNotCanceled                         // the other side has canceled it, but a retry relies on it here
)

// leaseVerdicts records the leases that a merge must treat specially. All others are merged normally.
type leaseVerdicts map[runLease]leaseVerdict

// A runLease names a lease together with its reservations in meters.
type runLease struct {
	run   RunHash
	nonce uint64
}

func (v leaseVerdicts) of(run RunHash, nonce uint64) leaseVerdict { return v[runLease{run, nonce}] }

func (v *leaseVerdicts) set(run RunHash, nonce uint64, verdict leaseVerdict) {
	if *v == nil {
		*v = make(leaseVerdicts)
	}
	(*v)[runLease{run, nonce}] = verdict
}
