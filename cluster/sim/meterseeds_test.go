package sim

import "testing"

// TestMeterSeedsThatFoundFaults is TestSeedsThatFoundFaults for runs with meters. It also makes sure
// that these runs do settle meters and fill tables.
func TestMeterSeedsThatFoundFaults(t *testing.T) {
	full := 0
	for seed, fault := range map[uint64]string{
		15:    "a settlement after its tier was renamed was reported as counted, and a meter did not count",
		39:    "the same after the tier had lost the meter that the run had reserved",
		17:    "a release left units reserved in a meter that the tier had lost",
		375:   "a reservation expired while the policy lacked its meter, and after a rollback the settlement counted on top of it",
		56:    "a settlement added a record to a full table",
		4759:  "a merge moved the units of other runs to the instant of a release that it repeated",
		25117: "none: a settlement was repeated between two batches of the merge that had its units",
	} {
		o := optionsOf(seed)
		o.Meters = true
		r := Run(seed, o)
		if r.Err != nil {
			t.Errorf("%v\nthe fault was: %s", r, fault)
		} else if r.Metered == 0 {
			t.Errorf("%v: no settlement of meters counted", r)
		}
		full += r.Full
	}
	if full == 0 {
		t.Error("no table was full")
	}
}
