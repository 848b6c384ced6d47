package route

import (
	"fmt"
	"slices"

	"github.com/overten/sluice/gateway/route/pathmatch"
	"github.com/overten/sluice/limiter"
)

const (
	// MaxAlso leaves room in one call for an API key and its organization.
	MaxAlso = limiter.MaxTogether - 2
	// MaxParts limits the length of By.
	MaxParts = 8
)

// An Also is a further limit of a route. Requests that agree in all parts of By share one count, also
// on other routes that have the same Tier and By.
type Also struct {
	Tier  string
	By    []Part   // empty: all requests share one count
	Tiers []string // of the callers to which the limit applies; empty: all

	Pattern string // of the route that has the entry; a respelled path can get the entries of several
	path    string // the reading of the request's path that has matched Pattern; "": the path as it is written
}

// A Part is something about a request by which an Also tells its counts apart.
type Part struct {
	Kind PartKind
	Name string // of the header, the query parameter, the path variable or the field
	// Normalize makes values the same that differ only in case, in the leading zeros of a number, or in
	// the format suffix of a path variable.
	Normalize bool
	Variable  pathmatch.Variable // of a ByPath
}

// A PartKind is the word by which the file names a Part.
type PartKind string

// The kinds of parts. The last four have a Name, and are places of package httpvalue.
const (
	ByCustomer PartKind = "customer" // the organization if there is one, otherwise as ByKey
	ByKey      PartKind = "key"      // the API key, or the address of a request without one
	ByAddress  PartKind = "address"
	ByRoute    PartKind = "route"
	ByHeader   PartKind = "header"
	ByQuery    PartKind = "query"
	ByPath     PartKind = "path"
	ByBody     PartKind = "body"
)

// String returns the part as the file has it.
func (p Part) String() string {
	if p.Name == "" {
		return string(p.Kind)
	}
	return fmt.Sprintf("{%s: %s}", p.Kind, p.Name)
}

// AppliesTo reports whether the limit applies to a caller with this tier, which may be nil.
func (a *Also) AppliesTo(tier *limiter.Tier) bool {
	return len(a.Tiers) == 0 || tier != nil && slices.Contains(a.Tiers, tier.Name())
}

// ReadsAddress reports whether the client's address is one of the parts.
func (a *Also) ReadsAddress() bool { return a.reads(ByAddress) }

func (a *Also) reads(kind PartKind) bool {
	return slices.ContainsFunc(a.By, func(p Part) bool { return p.Kind == kind })
}

// isSame reports whether both entries give a request the same count.
func (a *Also) isSame(other Also) bool {
	return a.Tier == other.Tier && slices.Equal(a.By, other.By) && slices.Equal(a.Tiers, other.Tiers) &&
		a.path == other.path && (a.Pattern == other.Pattern || !a.reads(ByRoute))
}

// YieldsTo reports whether an address's own count replaces this limit. tier is the one that the
// policy lists the address with, and ownLimits says that its entry has limits too.
//
// The address's limits win if they differ, and this is a limit for each address, on all its routes or on each.
func (a *Also) YieldsTo(tier string, ownLimits bool) bool {
	isOther := func(p Part) bool { return p.Kind != ByAddress && p.Kind != ByRoute }
	return (tier != a.Tier || ownLimits) && a.ReadsAddress() && !slices.ContainsFunc(a.By, isOther)
}

// readingPath returns a rule like r that reads its path variables from path, which is another reading
// of the request's path.
func (r *Rule) readingPath(path string) *Rule {
	if len(r.Also) == 0 {
		return r
	}
	reading := *r
	reading.Also = slices.Clone(r.Also)
	for i := range reading.Also {
		if a := &reading.Also[i]; a.reads(ByPath) {
			a.path = path
		}
	}
	return &reading
}
