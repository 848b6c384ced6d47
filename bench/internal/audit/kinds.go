package audit

import (
	"slices"
	"time"
)

// boundaryMargin is how near to the boundary of a fixed window a unit may count on either side.
const boundaryMargin = 250 * time.Millisecond

// InPeriod prepares the tries of a fixed window for [JudgeQuotas]. Its count was read in a period that
// began at earliest or at latest. Tries of earlier periods are left out, and those that may belong to either
// need not count.
func InPeriod(tries []Try, earliest, latest time.Duration) (kept []Try) {
	for _, t := range tries {
		if t.Outcome == Allowed && t.Answered < earliest-boundaryMargin {
			continue
		}
		if t.Outcome == Allowed && t.Sent < latest+boundaryMargin {
			t.Outcome = Failed
		}
		kept = append(kept, t)
	}
	return kept
}

// JudgeBuckets is [JudgeQuotas] for token buckets that refill a unit in the time refill. They were first
// used during opened and have not been full since, and their counts were read during read.
func JudgeBuckets(tries []Try, counts []Count, opened, read Span, refill time.Duration, faults Faults) []Finding {
	judge := func(refilling time.Duration) []Finding {
		taken := slices.Clone(counts)
		for k := range taken {
			taken[k].Used += uint64(max(refilling, 0) / refill)
		}
		return JudgeQuotas(tries, taken, opened.To, faults)
	}
	findings := judge(read.To - opened.From + refillSlack)
	for k, f := range judge(read.From - opened.To - refillSlack) {
		findings[k].Overcounted = f.Overcounted
	}
	return findings
}

// refillSlack is by how much the moves between nodes may have shifted a bucket's history.
const refillSlack = time.Second
