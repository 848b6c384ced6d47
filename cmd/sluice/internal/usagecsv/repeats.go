package usagecsv

import (
	"cmp"
	"fmt"

	"github.com/overten/sluice/limiter/contract"
)

// Repeated returns the text of the problem that a row has another value for the count of an earlier line.
func Repeated(line int) string {
	return fmt.Sprintf("line %d sets the same count to a different value: keep one of the two rows, or add them up", line)
}

// removeRepeats drops the rows that repeat an earlier row, and reports those that contradict one.
func (p *parser) removeRepeats() {
	type subject struct{ column, id string }
	type count struct {
		subject
		meter, calendar string
	}
	tiers, days := make(firstValues[subject, string]), make(firstValues[subject, uint32])
	counts := make(firstValues[count, uint32], len(p.Rows))
	kept := p.Rows[:0]
	for _, row := range p.Rows {
		if p.problems.lines[row.Line] {
			continue
		}
		var s subject
		s.column, s.id = row.Subject()
		if row.Tier != "" {
			if line, same := tiers.add(s, row.Tier, row.Line); !same {
				p.fail(row.Line, Tier, fmt.Sprintf("line %d gives the same customer a different tier: use one tier in all of a customer's rows", line))
			}
		}
		if row.RenewsOn != 0 {
			if line, same := days.add(s, row.RenewsOn, row.Line); !same {
				p.fail(row.Line, RenewsOn, fmt.Sprintf("line %d gives the same customer a different billing day: use one day in all of a customer's rows", line))
			}
		}
		switch line, same := counts.add(count{s, cmp.Or(row.Meter, contract.Requests), row.Calendar}, row.Used, row.Line); {
		case !same:
			p.fail(row.Line, Used, Repeated(line))
		case line == row.Line:
			kept = append(kept, row)
		}
	}
	p.Rows = kept
}

// firstValues remembers the first value for each key.
type firstValues[K, V comparable] map[K]firstValue[V]

type firstValue[V any] struct {
	value V
	line  int
}

// add returns the line of the key's first value, and whether value equals it.
func (f firstValues[K, V]) add(key K, value V, line int) (firstLine int, same bool) {
	first, ok := f[key]
	if !ok {
		first = firstValue[V]{value, line}
		f[key] = first
	}
	return first.line, first.value == value
}
