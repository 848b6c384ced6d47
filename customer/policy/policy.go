package policy

import (
	"crypto/sha256"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/limiter"
)

// MaxTiers is the largest number of tiers in a policy.
const MaxTiers = 1000

// Errors of [Policy.Resolve], beside [CallLimitsError]. All are the caller's: the call is malformed.
var (
	ErrUnknownTier = errors.New("no such tier")
	ErrNoTier      = errors.New("no tier is named and the policy has no default tier")
)

// A Status says whether a key may be used. Its zero value, Unknown, refuses the key.
type Status uint8

// The statuses of a key. Only an Active key is decided by its tier; each of the
// others is the reason of a denial.
const (
	Unknown   Status = iota // the policy requires known keys and the directory lacks this one
	Active                  // usable: listed as active, or not listed where that is not required
	Suspended               // listed as suspended: may come back
	Revoked                 // listed as revoked: gone for good
	// Unrecognized is a status from the application that Sluice doesn't know. It is more severe than
	// Active and less severe than Suspended. It comes last because fingerprints contain these numbers.
	Unrecognized
)

// String returns the status as the policy file spells it. A file cannot have "unknown" or "unrecognized".
func (s Status) String() string {
	switch s {
	case Active:
		return "active"
	case Suspended:
		return "suspended"
	case Revoked:
		return "revoked"
	case Unrecognized:
		return "unrecognized"
	}
	return "unknown"
}

// Within returns the status that counts for a key with status s in an organization with the given
// status: the more severe of the two.
func (s Status) Within(organization Status) Status {
	if organization.severity() > s.severity() {
		return organization
	}
	return s
}

func (s Status) severity() uint8 {
	return [...]uint8{Unknown: 0, Active: 1, Unrecognized: 2, Suspended: 3, Revoked: 4}[s]
}

// A Resolution is what a policy says about one key.
type Resolution struct {
	Tier   *limiter.Tier // nil if and only if Status is Unknown
	Status Status
	Known  bool   // the directory lists the key
	Index  uint32 // if it does: the key's position there, from 0 and below [Policy.Keys]

	// LookUp says that only the application knows the key: see [Policy.KeyLookup]. The Status is Unknown.
	LookUp bool

	SHA256 [sha256.Size]byte // by which the directory lists the key, or by which to look it up; else zero

	Organization *Organization // whose limit the key's requests must fit too; nil: none
	// OrganizationOnly says that the key has no limits of its own. Its requests count only for the
	// Organization, and Tier is the organization's.
	OrganizationOnly bool
	RenewsOn         uint8 // the billing day; 0: none is set

	Entry *Layer // what the directory says about the key's plan; nil unless it is Known
}

// OwnLimits reports whether the directory has limits for this key alone.
func (r Resolution) OwnLimits() bool {
	return r.Entry != nil && r.Entry.override != nil && !r.OrganizationOnly
}

// An entry is what the directory says about a key. It has no pointer, so that the garbage collector skips a
// large directory.
type entry struct {
	layer        uint32 // index into Policy.layers
	index        uint32 // position in the directory, and in Policy.names
	organization uint16 // index into Policy.organizations, plus one; 0: none
	status       Status
}

// A Policy is a set of tiers and a directory of keys. What it says never changes, and it is safe for concurrent use.
type Policy struct {
	contents
	removed         map[string]*limiter.Tier // by name: see KeepingTiersOf
	keptDefaultUsed *atomic.Bool             // nil unless KeepingTiersOf has set defaultTier

	parsed   parsedLimits
	calendar struct { // see CalendarTier
		once         sync.Once
		tier         *limiter.Tier
		severalZones bool
	}
}

// contents is what a policy file says.
type contents struct {
	tiers               []*limiter.Tier // in file order, at most MaxTiers
	byName              map[string]*limiter.Tier
	written             map[string]limiter.TierSpec // the tiers by name, for the fingerprint
	layers              []Layer                     // of the keys
	overrides           map[string]*Override        // by variant
	defaultTier         *limiter.Tier               // nil: a call must name its tier, unless the directory knows its key
	keys                map[keyHash]entry
	names               []string // of the keys, by entry.index; nil: no key has one
	organizations       []*Organization
	organizationsByName map[string]*Organization
	requireKnown        bool
	anyKey              map[string]bool           // the names of the tiers with any_key
	callLimits          *CallLimits               // nil: calls may not bring limits
	meters              map[string]string         // the names of all meters, each by itself
	meterBounds         map[string]limiter.Window // call_limits.meters; nil: it is absent
	envoy               Envoy
	keyLookup           *KeyLookup // nil: no key is looked up
	countOrganizations  bool       // it only changes the fingerprint
	builtIn             bool
	fingerprint         string
	digest              [sha256.Size]byte
	hasNewLimits        bool // see builder.useNewLimit
	unusedRenewalDays   []string
	unusedTimeZones     []string
	newerFields         []string
}

func newPolicy() *Policy {
	return &Policy{byName: make(map[string]*limiter.Tier), anyKey: make(map[string]bool), written: make(map[string]limiter.TierSpec)}
}

// Default returns a new copy of the policy of a node without a policy file: the tiers free (the default), pro
// and enterprise, and no directory.
func Default() *Policy {
	p := newPolicy()
	for _, b := range []struct {
		name       string
		perMinute  uint32
		concurrent uint32
		maxBody    int64
	}{
		{"free", 10, 2, 10 << 20},
		{"pro", 60, 10, 50 << 20},
		{"enterprise", 600, 50, 200 << 20},
	} {
		// These constants are in range, which the tests hold: there is no error.
		t, _ := limiter.NewTier(limiter.TierSpec{
			Name:       b.name,
			Windows:    []limiter.Window{{Limit: b.perMinute, Per: defaultPer}},
			Concurrent: b.concurrent,
			MaxBody:    b.maxBody,
		})
		p.add(t)
		p.written[b.name] = t.Spec()
	}
	p.defaultTier, p.builtIn = p.tiers[0], true
	p.computeFingerprint()
	return p
}

// BuiltIn reports whether the policy comes from [Default]. It is false for a file with the same tiers.
func (p *Policy) BuiltIn() bool { return p.builtIn }

// add adds a tier of a name that the policy does not have yet.
func (p *Policy) add(t *limiter.Tier) {
	p.tiers = append(p.tiers, t)
	p.byName[t.Name()] = t
}

// Resolve returns the tier that counts for key, and whether the key may be used. tier is the tier that the
// call names, or limits for [ParseCallLimits], or "".
//
// The tier is the one that the directory has for the key or its organization; if it has none, the one that the call
// names; else the default tier. See [ResolveLayers].
//
// The error is [ErrUnknownTier] if the call names a tier that does not exist, and a
// [*CallLimitsError] if it brings limits that are wrong or not allowed, even if the directory has a tier for the
// key. It is [ErrNoTier] if there is no tier at all. With [OrganizationTier] as the tier, key is the name of an
// organization, whose tier counts; if there is none the error is [ErrUnknownOrganization]. A key that must not be used is no error: look at the Status.
//
// For a key that the application must be asked about, the result has only LookUp and SHA256. If the call
// names a tier with any_key, a key that isn't listed is active without a lookup.
//
// Resolve allocates nothing, but for limits that no call has brought lately, and keeps no reference to key.
func (p *Policy) Resolve(key, tier string) (Resolution, error) {
	if tier == OrganizationTier {
		return p.resolveOrganization(key)
	}
	t, anyKey := p.defaultTier, false
	if tier != "" {
		named, err := p.OfCall(tier)
		if err != nil {
			return Resolution{}, err
		}
		t, anyKey = named, p.anyKey[named.Name()]
	}
	if covered := p.keyLookup.Covers(key); covered || len(p.keys) > 0 { // otherwise the hash is not needed
		hash := hashOf(key)
		if r := p.ListedIn(hash, t); r.Known {
			return r, nil
		}
		if covered && !anyKey {
			return Resolution{LookUp: true, SHA256: hash}, nil
		}
	}
	switch {
	case p.requireKnown && !anyKey:
		return Resolution{Status: Unknown}, nil
	case t == nil:
		return Resolution{}, ErrNoTier
	case tier == "" && p.keptDefaultUsed != nil && !p.keptDefaultUsed.Load():
		p.keptDefaultUsed.Store(true)
	}
	return Resolution{Tier: t, Status: Active}, nil
}

// Listed returns what the directory says of the key with this SHA-256, and the zero Resolution if it does not list it.
func (p *Policy) Listed(hash [sha256.Size]byte) Resolution { return p.ListedIn(hash, p.defaultTier) }

// ListedIn is Listed for a call that names a tier. The key has that tier unless its entry names a tier or
// an organization.
func (p *Policy) ListedIn(hash [sha256.Size]byte, tier *limiter.Tier) Resolution {
	e, ok := p.keys[hash]
	if !ok {
		return Resolution{}
	}
	r := Resolution{Status: e.status, Known: true, Index: e.index, SHA256: hash, Entry: &p.layers[e.layer], Organization: p.organizationOf(e)}
	r.Tier, r.RenewsOn, r.OrganizationOnly = ResolveLayers(tier, r.Organization, nil, r.Entry)
	if r.Tier == nil && tier != p.defaultTier { // the entry's windows don't fit that tier
		return p.Listed(hash)
	}
	if r.Organization != nil {
		r.Status = r.Status.Within(r.Organization.Status)
	}
	return r
}

// OfCall returns the tier for what a call names: a tier of the policy, or limits for [ParseCallLimits]. The error is
// [ErrUnknownTier] or a [*CallLimitsError]. The latter also says that the policy does not allow such limits. "" is an unknown
// tier, not the default.
func (p *Policy) OfCall(named string) (*limiter.Tier, error) {
	if IsCallLimits(named) {
		return p.limitsOfCall(named)
	}
	if t, ok := p.byName[named]; ok {
		return t, nil
	}
	if name, day := limiter.CutRenewalDay(named); p.byName[name] != nil {
		return p.byName[name].RenewingOn(day), nil
	}
	if _, custom := CutLimits(named); custom == "" && strings.ContainsAny(named, "/;") { // no tier's name can have one
		return nil, badLimits("no such tier: limits begin with an equals sign, as =60/1m")
	}
	return nil, ErrUnknownTier
}

// Tier returns the tier of that name, and false if there is none. It does not find the tiers of single keys.
func (p *Policy) Tier(name string) (*limiter.Tier, bool) {
	t, ok := p.byName[name]
	return t, ok
}

// Tiers returns all tiers in the order of the file, without those of single keys. The caller owns the slice.
func (p *Policy) Tiers() []*limiter.Tier { return append([]*limiter.Tier(nil), p.tiers...) }

// KeyTiers returns the tiers that keys have when calls name none, in the order of the file: those of active keys in the
// directory, the default tier unless unknown keys are refused, and all tiers without any_key if keys are looked up. It leaves out
// the tiers of single keys. The caller owns the slice.
func (p *Policy) KeyTiers() (tiers []*limiter.Tier) {
	used := make(map[string]bool)
	for hash, e := range p.keys {
		if e.status == Active {
			used[p.Listed(hash).Tier.Name()] = true
		}
	}
	for _, t := range p.tiers {
		if used[t.Name()] || p.keyLookup != nil && !p.anyKey[t.Name()] || t == p.defaultTier && !p.requireKnown {
			tiers = append(tiers, t)
		}
	}
	return tiers
}

// limits yields all that has windows: the tiers, those of single keys, the removed ones, and their meters.
func (p *Policy) limits(yield func(*limiter.Tier) bool) {
	for _, of := range [...]iter.Seq[*limiter.Tier]{slices.Values(p.tiers), p.overriddenTiers, slices.Values(p.RemovedTiers())} {
		for t := range of {
			if !yield(t) || slices.ContainsFunc(t.Meters(), func(m *limiter.Tier) bool { return !yield(m) }) {
				return
			}
		}
	}
}

// Longest returns the longest period of any window, those of meters, of single keys and those that calls may bring included.
func (p *Policy) Longest() (longest time.Duration) {
	for t := range p.limits {
		longest = max(longest, t.Longest())
		for _, w := range t.Windows() {
			if w.IsCalendar() && t.Zone() != nil {
				longest = max(longest, w.Per.Truncate(time.Hour)+time.Hour) // the clocks may go back
			}
		}
	}
	if p.callLimits != nil {
		longest = max(longest, p.callLimits.Per)
	}
	for _, most := range p.meterBounds {
		longest = max(longest, most.Per)
	}
	return longest
}

// Periods returns the periods of all windows except calendar windows, those of meters and of single keys included. Some may be there more than once. The caller
// owns the slice.
func (p *Policy) Periods() (all []time.Duration) {
	for t := range p.limits {
		for _, w := range t.Windows() {
			if !w.IsCalendar() {
				all = append(all, w.Per)
			}
		}
	}
	return all
}

// LargestLimit returns the largest limit of any window in units, those of meters and of single keys included.
func (p *Policy) LargestLimit() (largest uint32) {
	for t := range p.limits {
		largest = max(largest, t.LargestLimit())
	}
	return largest
}

// DefaultTier returns the tier for calls that name none, or nil if the policy has no default tier.
func (p *Policy) DefaultTier() *limiter.Tier { return p.defaultTier }

// RequireKnownKeys reports whether a key is refused that is not in the directory.
func (p *Policy) RequireKnownKeys() bool { return p.requireKnown }

// AcceptsAnyKey reports whether the tier with this name has any_key. A call that names such a tier
// may have a key that is neither listed nor known to the application.
func (p *Policy) AcceptsAnyKey(tier string) bool { return p.anyKey[tier] }

// Keys returns the number of keys in the directory.
func (p *Policy) Keys() int { return len(p.keys) }
