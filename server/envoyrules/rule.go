package envoyrules

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// An Entry is a key of a request's descriptor, with its value.
type Entry struct{ Key, Value string }

// A Rule is a limit in the files. It must not be changed.
type Rule struct {
	Domain string
	Path   string // names the rule within its domain
	Limit  uint32 // requests in each Unit; 0: it refuses everything
	Unit   Unit   // 0 if Unlimited
	// Unlimited requests pass uncounted.
	Unlimited bool
	Name      string
	Replaces  []string       // names of rules that do not count in a request which this one counts for
	Shadow    bool           // it refuses nothing
	Quota     bool           // alone it refuses nothing: see the field quota_mode
	Budget    bool           // hits that do not fit take what is left, even if it is never asked with 0
	Metadata  map[string]any // of text, float64, bool, nil, []any and the like; nil: none

	detailed bool
	levels   []*level // from the outside in
}

// A level is a place in the tree of a domain's descriptors.
type level struct {
	name          string // the key, or key_value
	hasValue      bool
	wildcard      bool              // each * in name stands for any text
	children      map[string]*level // by name
	wildcards     []*level          // those of children, in the order in which they are tried
	rule          *Rule             // nil: none
	shared        bool              // all values that the wildcard matches share one count
	valueToMetric bool

	file string // where it is written,
	line int
}

// next returns the level below l for an entry, nil if there is none. The entry's own value comes first, then wildcards, and
// last a level with the key alone.
func (l *level) next(e Entry) *level {
	name := e.Key + "_" + e.Value
	if exact := l.children[name]; exact != nil {
		return exact
	}
	for _, w := range l.wildcards {
		if matches(w.name, name) {
			return w
		}
	}
	return l.children[e.Key]
}

// matches reports whether text is what a pattern says, in which each * stands for any text, also none.
func matches(pattern, text string) bool {
	first, rest, ok := strings.Cut(pattern, "*")
	if !ok {
		return pattern == text
	}
	if text, ok = strings.CutPrefix(text, first); !ok {
		return false
	}
	for {
		part, more, ok := strings.Cut(rest, "*")
		if !ok {
			return strings.HasSuffix(text, part)
		}
		at := strings.Index(text, part) // the first is the best: it leaves most for the parts behind it
		if at < 0 {
			return false
		}
		text, rest = text[at+len(part):], more
	}
}

// AppendHistory appends to b the name of the history in which a request with these entries is counted, and returns the longer b.
// Different histories never have the same name. rule is nil for a limit that the request brings. unit is that of the limit: one
// request may bring the same entries twice, as with a limit for an hour and one for a day. Any other rule must be the one that
// Find returns for entries.
func AppendHistory(b []byte, domain string, rule *Rule, unit Unit, entries []Entry) []byte {
	b = appendText(appendText(b, domain), unit.tag())
	for i, e := range entries {
		value := e.Value
		if rule != nil && rule.levels[i].shared {
			value = rule.levels[i].pattern(e)
		}
		b = appendText(appendText(b, e.Key), value)
	}
	return b
}

// AppendMarker appends to b a name for a rule as a whole, which no history has, and returns the longer b. rule is nil for a limit
// that a request brings for entries without a rule: their keys stand for it then. Any other rule must be the one that Find
// returns for entries.
func AppendMarker(b []byte, domain string, rule *Rule, entries []Entry) []byte {
	b = appendText(appendText(b, domain), "marker")
	for i, e := range entries {
		name := e.Key
		if rule != nil {
			name = rule.levels[i].name
		}
		b = appendText(b, name)
	}
	return b
}

// appendText appends the length of s, and s.
func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// pattern returns the value that is written in the files for l, which was found for e.
func (l *level) pattern(e Entry) string { return strings.TrimPrefix(l.name, e.Key+"_") }

// Label returns how metrics call the rule for a request with these entries. That is its Path, unless the files want to see values
// that are not written there: then the label has the result of hide in place of each such value, and varies is true. Find must
// have returned r for entries.
func (r *Rule) Label(entries []Entry, hide func(value string) string) (label string, varies bool) {
	if !r.LabelVaries() {
		return r.Path, false
	}
	var b strings.Builder
	for i, e := range entries {
		if i > 0 {
			b.WriteByte('.')
		}
		l := r.levels[i]
		if !l.hides(r.detailed) || e.Value == "" || l.name == e.Key+"_"+e.Value {
			b.WriteString(l.name)
			continue
		}
		b.WriteString(e.Key + "_" + hide(e.Value))
		varies = true
	}
	return b.String(), varies
}

// LabelVaries reports whether the Label depends on a request's values.
func (r *Rule) LabelVaries() bool {
	return slices.ContainsFunc(r.levels, func(l *level) bool { return l.hides(r.detailed) })
}

// hides reports whether metrics tell values apart at l that are not written in the files. detailed is the rule's.
func (l *level) hides(detailed bool) bool {
	return (detailed || l.valueToMetric) && !l.shared && (!l.hasValue || l.wildcard)
}

// Tier returns the tier that decides for a limit, which must not be 0. A limit above limiter.MaxLimit counts as that. The
// tier's name says all of it, so that nodes can name it to each other.
func Tier(limit uint32, unit Unit) (*limiter.Tier, error) {
	return policy.ParseCallLimits(tierName(min(limit, limiter.MaxLimit), unit))
}
