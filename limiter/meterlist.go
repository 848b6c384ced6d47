package limiter

import (
	"iter"
	"strconv"
	"strings"
)

// A lease lists the meters that its acquisition named, so that renewals and the settlement don't
// depend on what the policy says later. If its tier has calendar windows, it also notes the periods of
// the key, and of each meter that has such a window.
//
// These notes are stored at the end of Lease.RequestID, after a tab:
//
//	req-17<TAB>"images":0:60000:1,"tokens":1000:3600000:1,
//	req-18<TAB>@0000000051345153"tokens":1000:10:1@0000000051345153,
//
// This form needs no new field or flag, which existing readers of states and files would reject. It
// also keeps the lease's struct from growing.
//
// A lease has no list if it named no meter of its tier, was adopted, or was granted by release 0.1.0.

const notesSeparator = "\t"

// A leasedMeter is an entry in a lease's list of meters.
type leasedMeter struct {
	name string
	// Units is what the lease reserved; with 0 it has no reservation. Period and Tick are those of the
	// meter's sliding windows at the time.
	Taken
	periods leasePeriods
}

// leaseNotes returns the notes of a lease that ev has decided together with meters. reserved says
// whether their costs were taken.
func leaseNotes(ev *evaluation, meters []meterTally, reserved bool) string {
	var room [128]byte
	notes := room[:0]
	if ev.tier.anyCalendar {
		notes = ev.calendar.periods().append(notes)
	}
	for i := range meters {
		m, units := &meters[i], int64(0)
		if reserved {
			units = int64(m.Cost)
		}
		notes = appendQuoted(notes, m.Name)
		for _, n := range [...]int64{units, m.ev.tier.longest, m.ev.tier.quantum} {
			notes = strconv.AppendInt(append(notes, ':'), n, 10)
		}
		if m.ev.tier.hasCalendar {
			notes = m.ev.calendar.periods().append(notes)
		}
		notes = append(notes, ',')
	}
	return string(notes)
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

// joinRequestID returns the value of Lease.RequestID for a request ID and the result of leaseNotes.
func joinRequestID(id, notes string) string {
	if notes == "" && !strings.Contains(id, notesSeparator) {
		return id
	}
	return id + notesSeparator + notes
}

// splitRequestID is the inverse of joinRequestID.
func (l *Lease) splitRequestID() (id, notes string) {
	i := strings.LastIndex(l.RequestID, notesSeparator)
	if i < 0 {
		return l.RequestID, ""
	}
	return l.RequestID[:i], l.RequestID[i+len(notesSeparator):]
}

// meterList returns the encoded list of l's meters.
func (l *Lease) meterList() string {
	_, notes := l.splitRequestID()
	_, list, _ := cutPeriods(notes)
	return list
}

// listsMeters reports whether l has a list of meters.
func (l *Lease) listsMeters() bool { return l.meterList() != "" }

// hasNotes reports whether l has a list of meters, or periods.
func (l *Lease) hasNotes() bool {
	_, notes := l.splitRequestID()
	return notes != ""
}

// meters yields the entries of l's list, up to the first that is malformed.
func (l *Lease) meters() iter.Seq[leasedMeter] {
	return func(yield func(leasedMeter) bool) {
		for list := l.meterList(); list != ""; {
			m, rest, ok := cutLeasedMeter(list)
			if !ok || !yield(m) {
				return
			}
			list = rest
		}
	}
}

// meterNames yields the name of each entry of l's list, and whether it was reserved. It is much faster
// than meters, as it neither decodes nor checks the numbers.
func (l *Lease) meterNames() iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		for list := l.meterList(); list != ""; {
			name, rest, ok := cutQuoted(list)
			end := strings.IndexByte(rest, ',')
			if !ok || end < 0 || !yield(name, !strings.HasPrefix(rest, ":0:")) {
				return
			}
			list = rest[end+1:]
		}
	}
}

// reservedNothingOf reports whether l has a list, and that shows no reservation of the meter.
func (l *Lease) reservedNothingOf(name string) bool {
	return l.listsMeters() && l.meter(name).Units == 0
}

// meter returns the entry of l's list with that name, or the zero value.
func (l *Lease) meter(name string) leasedMeter {
	for m := range l.meters() {
		if m.name == name {
			return m
		}
	}
	return leasedMeter{}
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
