package audit

import (
	"cmp"
	"slices"
	"time"
)

// repeatWindow is how long a leader promises to remember an idempotency key.
const repeatWindow = 5 * time.Second

// countedOnce returns the tries of key k, with at most one allowed try for each idempotency key.
// That is the first to be answered. It gets the time at which the call's first try was sent, because
// it may be a repeat of that one. The others become Failed: they may or may not have been counted.
//
// If one leader got all answered tries of a call within repeatWindow, only one of them keeps its
// units. A try without an answer always keeps them, because it may have been decided at any time.
func countedOnce(k int, tries []Try, faults Faults) []Try {
	tries = slices.Clone(tries)
	slices.SortStableFunc(tries, func(a, b Try) int { return cmp.Compare(a.Answered, b.Answered) })
	calls := make(map[string][]*Try)
	for i, t := range tries {
		if t.IdempotencyKey != "" && t.Outcome != Denied {
			calls[t.IdempotencyKey] = append(calls[t.IdempotencyKey], &tries[i])
		}
	}
	for _, call := range calls {
		firstSent := slices.MinFunc(call, func(a, b *Try) int { return cmp.Compare(a.Sent, b.Sent) }).Sent
		answered := slices.DeleteFunc(call, func(t *Try) bool { return t.Outcome == Unanswered })
		if len(answered) == 0 {
			continue
		}
		kept := answered[len(answered)-1]
		span := Span{firstSent, kept.Answered}
		if i := slices.IndexFunc(answered, func(t *Try) bool { return t.Outcome == Allowed }); i >= 0 {
			kept = answered[i]
		}
		kept.Sent = firstSent
		recognized := span.To-span.From < repeatWindow && faults.oneLeader(k, span)
		for _, t := range answered {
			if t == kept {
				continue
			}
			t.Outcome = Failed
			if recognized {
				t.Units = 0
			}
		}
	}
	return tries
}
