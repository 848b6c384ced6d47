package modelapi

import (
	"errors"
	"fmt"
	"math/bits"
	"regexp"
	"strconv"
	"strings"
)

// A Weight is how many units of a meter one token costs, in billionths. So decimal weights are
// exact, which they would not be in floating point.
type Weight uint64

// The weight of one unit for each token, and the largest weight.
const (
	UnitWeight Weight = 1_000_000_000
	MaxWeight         = MaxTokens * UnitWeight
)

const weightDecimals = 9

var weightSyntax = regexp.MustCompile(`^(0|[1-9][0-9]*)?(?:\.([0-9]+))?$`)

// ParseWeight reads a decimal number such as 10 or 0.25. It never rounds.
func ParseWeight(s string) (Weight, error) {
	parts := weightSyntax.FindStringSubmatch(s)
	if parts == nil || s == "" {
		return 0, errors.New("must be 0 or a positive decimal number, such as 10 or 0.25")
	}
	fraction := strings.TrimRight(parts[2], "0")
	if len(fraction) > weightDecimals {
		return 0, fmt.Errorf("must have at most %d decimal places: multiply all weights and the meter's limits by the same factor", weightDecimals)
	}
	n, err := strconv.ParseUint(parts[1]+fraction+strings.Repeat("0", weightDecimals-len(fraction)), 10, 64)
	if err != nil || Weight(n) > MaxWeight {
		return 0, fmt.Errorf("must be at most %v", MaxWeight)
	}
	return Weight(n), nil
}

// String returns w as ParseWeight reads it.
func (w Weight) String() string {
	s := fmt.Sprintf("%d.%0*d", uint64(w/UnitWeight), weightDecimals, uint64(w%UnitWeight))
	return strings.TrimSuffix(strings.TrimRight(s, "0"), ".")
}

// A Price has a weight for each kind of token in a [Usage], and for the [Extras].
type Price struct {
	Input, CachedInput, CacheWrite, Output Weight

	// [SurchargePrices.Apply] sets these.
	CacheWrite1h Weight
	ToolCall     [len(ToolNames)]Weight
}

// PlainPrice returns the price at which each token is one unit.
func PlainPrice() Price {
	return Price{Input: UnitWeight, CachedInput: UnitWeight, CacheWrite: UnitWeight, Output: UnitWeight, CacheWrite1h: UnitWeight}
}

// Units returns what u costs with the extras x. The total is rounded up once, and is MaxTokens at most.
func (p Price) Units(u Usage, x Extras) uint32 {
	var sum Weight
	add := func(n uint32, weight Weight) {
		overflow, cost := bits.Mul64(uint64(n), uint64(weight))
		if overflow != 0 || Weight(cost) > MaxWeight-sum {
			sum = MaxWeight
		} else {
			sum += Weight(cost)
		}
	}
	written1h := min(x.CacheWrite1h, u.CacheWrite)
	add(u.Input, p.Input)
	add(u.CachedInput, p.CachedInput)
	add(u.CacheWrite-written1h, p.CacheWrite)
	add(written1h, p.CacheWrite1h)
	add(u.Output, p.Output)
	for i, calls := range x.ToolCalls {
		add(calls, p.ToolCall[i])
	}
	return uint32((sum + UnitWeight - 1) / UnitWeight)
}

// Need is like [Request.Need], but in units. maxAnswer is still in tokens. The whole prompt counts
// as input, because only the response says how much of it was cached. Each tool counts as one call.
func (p Price) Need(r Request, maxAnswer uint32) Need {
	var x Extras
	for i := range x.ToolCalls {
		x.ToolCalls[i] = 1
	}
	prompt := p.Units(Usage{Input: r.KnownPrompt}, Extras{})
	return Need{Prompt: prompt, Answers: p.Units(Usage{Input: r.Prompt, Output: bounded(r.answerTokens(maxAnswer))}, x) - prompt}
}

// InputTokens returns how many input tokens the units pay for, but MaxTokens at most.
func (p Price) InputTokens(units uint32) uint32 {
	if p.Input == 0 {
		return MaxTokens
	}
	return uint32(min(Weight(units)*UnitWeight/p.Input, MaxTokens))
}
