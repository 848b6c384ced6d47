package limiter

// This file encodes the entries of a history. Each takes one to six words of 16 bits:
//
//	10uuuuuuuuuuuuuu  up to three: its units less one, the highest digit first
//	110ggggggggggggg  up to two: the high digits of its gap
//	0ggggggggggggggg  always, and last: the low digit of its gap
//
// The gap is how many milliseconds later the next entry's tick ends. Leading zeros are left out, so most entries take one word.

// A word is a part of an encoded entry.
type word uint16

const (
	unitsDigit word = 0b10 << unitsBits
	gapDigit   word = 0b110 << gapBits
	noWord     word = 0xffff // fills the rest of a chunk

	unitsBits, gapBits, lowGapBits = 14, 13, 15

	maxEntryWords = 6
)

// A span is a length in a history, in time and in units: that of an entry, or from the oldest entry to a later one.
type span struct{ ms, units uint32 }

func (s span) plus(t span) span  { return span{s.ms + t.ms, s.units + t.units} }
func (s span) minus(t span) span { return span{s.ms - t.ms, s.units - t.units} }

// within reports whether s does not go beyond limit in time, or does not in units.
func (s span) within(limit span) bool { return s.ms <= limit.ms || s.units <= limit.units }

// appendEntry encodes the entry e in one to maxEntryWords words, appends them, and returns the extended slice. e.ms is the gap to
// the next entry's tick; e.units must be at least 1.
func appendEntry(words []word, e span) []word {
	if e.units > 1 {
		words = appendDigits(words, unitsDigit, unitsBits, e.units-1)
	}
	if e.ms >= 1<<lowGapBits {
		words = appendDigits(words, gapDigit, gapBits, e.ms>>lowGapBits)
	}
	return append(words, word(e.ms%(1<<lowGapBits)))
}

// appendDigits appends n as one to three digits of so many bits, the highest first and without leading zeros, and returns the
// extended slice. Each digit is a word with the prefix kind: unitsDigit with unitsBits, or gapDigit with gapBits.
func appendDigits(words []word, kind word, bits, n uint32) []word {
	if n>>(2*bits) > 0 {
		words = append(words, kind|word(n>>(2*bits)))
	}
	if n>>bits > 0 {
		words = append(words, kind|word(n>>bits%(1<<bits)))
	}
	return append(words, kind|word(n%(1<<bits)))
}

// readEntry decodes the first entry in words: e.ms is the gap to the next entry's tick. n is how many words the entry takes, or 0
// if words holds no whole entry. words must begin at an entry, and may end with noWord.
func readEntry(words []word) (e span, n int) {
	for i, w := range words {
		switch {
		case w < unitsDigit:
			return span{e.ms<<lowGapBits | uint32(w), e.units + 1}, i + 1
		case w < gapDigit:
			e.units = e.units<<unitsBits | uint32(w-unitsDigit)
		default:
			e.ms = e.ms<<gapBits | uint32(w-gapDigit)
		}
	}
	return span{}, 0
}

// sumEntries returns the sum of the gaps, in milliseconds, and of the units of all whole entries in words. words must begin at an
// entry, and may end with noWord.
func sumEntries(words []word) (sum span) {
	var high span // the digits so far
	for _, w := range words {
		switch {
		case w < unitsDigit:
			sum, high = span{sum.ms + high.ms<<lowGapBits + uint32(w), sum.units + high.units + 1}, span{}
		case w < gapDigit:
			high.units = high.units<<unitsBits | uint32(w-unitsDigit)
		default:
			high.ms = high.ms<<gapBits | uint32(w-gapDigit)
		}
	}
	return sum
}

// sumPlain returns the sum of the gaps and of the units of the entries in words, in a third of the time of sumEntries. If an
// entry takes more than one word, or words has noWord, ok is false and sum is zero: use sumEntries then.
func sumPlain(words []word) (sum span, ok bool) {
	for _, w := range words {
		if w >= unitsDigit {
			return span{}, false
		}
		sum.ms += uint32(w)
	}
	return span{sum.ms, uint32(len(words))}, true
}

// wholeEntries returns how many of the words belong to entries that end in them.
func wholeEntries(words []word) int {
	n := len(words)
	for n > 0 && words[n-1] >= unitsDigit {
		n--
	}
	return n
}

// lastEntry returns the index at which the last entry in words begins. There must be one.
func lastEntry(words []word) int { return wholeEntries(words[:len(words)-1]) }

// hasLongGap reports whether the gap of the last entry in words takes more than the last word.
func hasLongGap(words []word) bool { return len(words) > 1 && words[len(words)-2] >= gapDigit }

// lastGap returns the gap of the last entry in words. There must be one.
func lastGap(words []word) uint32 {
	gap := uint32(words[len(words)-1])
	for i, shift := len(words)-2, lowGapBits; i >= 0 && words[i] >= gapDigit; i, shift = i-1, shift+gapBits {
		gap |= uint32(words[i]-gapDigit) << shift
	}
	return gap
}
