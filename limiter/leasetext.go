package limiter

import (
	"encoding/binary"
	"strconv"
	"strings"
)

// Snapshots and changes have no field for the meters and periods of a lease. All releases store
// and read them as text at the end of the request ID, after a tab:
//
//	req-17<TAB>"images":0:60000:1,"tokens":1000:3600000:1,
//	req-18<TAB>@0000000051345153"tokens":1000:10:1@0000000051345153,
//
// Only the encoder and the decoder know this form.

const detailsSeparator = "\t"

// appendRequestID appends the stored form of l's request ID, with its length.
func (l *Lease) appendRequestID(b []byte) []byte {
	var room [192]byte
	text := l.details.appendText(room[:0])
	if len(text) == 0 && !strings.Contains(l.RequestID, detailsSeparator) {
		return appendString(b, l.RequestID)
	}
	b = binary.AppendUvarint(b, uint64(len(l.RequestID)+len(detailsSeparator)+len(text)))
	return append(append(append(b, l.RequestID...), detailsSeparator...), text...)
}

// appendText appends the meters and periods of d, which may be nil.
func (d *leaseDetails) appendText(b []byte) []byte {
	if d == nil {
		return b
	}
	if d.dated {
		b = d.periods.append(b)
	}
	for i := range d.meters {
		m := &d.meters[i]
		b = appendQuoted(b, m.name)
		for _, n := range [...]uint32{m.Units, m.Period, m.Tick} {
			b = strconv.AppendUint(append(b, ':'), uint64(n), 10)
		}
		if m.periods != (leasePeriods{}) {
			b = m.periods.append(b)
		}
		b = append(b, ',')
	}
	return b
}

// size returns an upper bound of the bytes that d takes in a snapshot. d may be nil.
func (d *leaseDetails) size() int {
	if d == nil {
		return 0
	}
	const periods = len(periodsMark) + periodsDigits
	const perMeter = len(`"":4294967295:4294967295:4294967295,`) + periods
	n := periods + binary.MaxVarintLen32 + len(d.attachments)
	for i := range d.meters {
		name := d.meters[i].name
		n += perMeter + len(name) + len(`xff`)*(len(name)-plainPrefix(name))
	}
	return n
}

// parseRequestID is the inverse of appendRequestID. It keeps the meters up to the first that is
// malformed. details is nil if there are neither meters nor periods.
func parseRequestID(stored string) (id string, details *leaseDetails) {
	id, text, found := strings.CutLast(stored, detailsSeparator)
	if !found {
		return stored, nil
	}
	var d leaseDetails
	for d.periods, text, d.dated = cutPeriods(text); text != ""; {
		m, rest, ok := cutLeasedMeter(text)
		if !ok {
			break
		}
		d.meters, text = append(d.meters, m), rest
	}
	if len(d.meters) == 0 && !d.dated {
		return id, nil
	}
	return id, new(d)
}

// cutLeasedMeter decodes the first entry of a list. It checks the same ranges as reader.change,
// because the numbers come from other nodes or from disk, and end up in recorded changes.
func cutLeasedMeter(list string) (m leasedMeter, rest string, ok bool) {
	if m.name, rest, ok = cutQuoted(list); !ok {
		return m, "", false
	}
	numbers, rest, _ := strings.Cut(rest, ",")
	if at := strings.Index(numbers, periodsMark); at >= 0 {
		m.periods, _, _ = cutPeriods(numbers[at:])
		numbers = numbers[:at]
	}
	numbers, ok = strings.CutPrefix(numbers, ":")
	next := func(least, most int64) uint32 {
		var text string
		text, numbers, _ = strings.Cut(numbers, ":")
		n, err := strconv.ParseInt(text, 10, 64)
		ok = ok && err == nil && least <= n && n <= most
		return uint32(n)
	}
	m.Units = next(0, MaxLimit)
	m.Period = next(MinPer.Milliseconds(), MaxPer.Milliseconds())
	m.Tick = next(1, MaxPer.Milliseconds()/1000)
	return m, rest, ok
}

// appendQuoted is strconv.AppendQuote, but faster for names that need no escapes, as in policy files.
func appendQuoted(dst []byte, name string) []byte {
	if plainPrefix(name) < len(name) {
		return strconv.AppendQuote(dst, name)
	}
	return append(append(append(dst, '"'), name...), '"')
}

// cutQuoted is the inverse of appendQuoted. It also returns the text after the name.
func cutQuoted(text string) (name, rest string, ok bool) {
	if inner, ok := strings.CutPrefix(text, `"`); ok {
		if n := plainPrefix(inner); n < len(inner) && inner[n] == '"' {
			return inner[:n], inner[n+1:], true
		}
	}
	quoted, err := strconv.QuotedPrefix(text)
	name, _ = strconv.Unquote(quoted)
	return name, text[len(quoted):], err == nil
}

// plainPrefix returns how many bytes at the start of text are printable ASCII and need no escape.
func plainPrefix(text string) int {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			return i
		}
	}
	return len(text)
}

// Encoded leasePeriods are a mark and some hex digits.
const (
	periodsMark   = "@"
	periodsDigits = 16
)

func (all leasePeriods) append(b []byte) []byte {
	var n uint64
	for _, p := range all {
		n = n<<32 | uint64(p.start)<<16 | uint64(p.end)
	}
	b = append(b, periodsMark...)
	for shift := 60; shift >= 0; shift -= 4 {
		b = append(b, "0123456789abcdef"[n>>shift&15])
	}
	return b
}

// cutPeriods decodes the periods at the start of text. If there are none, ok is false and rest is text.
func cutPeriods(text string) (all leasePeriods, rest string, ok bool) {
	rest, ok = strings.CutPrefix(text, periodsMark)
	if !ok || len(rest) < periodsDigits {
		return all, text, false
	}
	n, err := strconv.ParseUint(rest[:periodsDigits], 16, 64)
	if err != nil {
		return all, text, false
	}
	for unit := len(all) - 1; unit >= 0; unit, n = unit-1, n>>32 {
		all[unit] = period{Date(n >> 16), Date(n)}
	}
	return all, rest[periodsDigits:], true
}
