package admin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/editdistance"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/nameindex"
)

// Lengths of the beginning of a hash, in hex digits. With fewer, the hash of a key that is gone would too often fit another.
const (
	minPrefix  = 8
	surePrefix = 12 // while a node does not answer, which may have another key that fits
)

// maxCandidates is how many keys an error lists.
const maxCandidates = 10

// A subject is a key or an organization, as far as it is known.
type subject struct {
	key          limiter.Key       // zero: no node had a call for it
	sha256       [sha256.Size]byte // zero: the policy does not list it, or no node knows
	name         string
	organization string // the name under which the policy lists it, or its id in the application; "": it is a key

	unlisted bool // it is an organization that the policy neither lists nor looks up. SetUsage may have given it counts

	// own is the plan of a key that doesn't get its limits from the application, which can only block it.
	own *account.Plan

	lookedUp bool           // the application defines it, or blocks it
	cached   *cachedAnswer  // the newest answer that a node has; nil: none was found
	answers  *cachedAnswers // of all nodes; nil: they were not collected

	uncounted error // for a key whose identity no node knows: the error for a call that needs its counts
}

// names finds the keys and organizations of one policy by their hashes.
type names struct {
	policy        *policy.Policy
	hasher        limiter.Hasher
	organizations map[limiter.Identity]*policy.Organization
}

// of returns the subject with this Key. hash is its SHA-256, or zero.
func (n *names) of(key limiter.Key, hash [sha256.Size]byte) subject {
	if o := n.organizations[key.ID]; o != nil {
		return n.ofOrganization(o)
	}
	return subject{key: key, sha256: hash, name: n.policy.KeyName(hash)}
}

func (n *names) ofOrganization(o *policy.Organization) subject {
	return subject{key: n.hasher.Organization(o.Name), name: o.DisplayName, organization: o.Name}
}

// all returns all keys and organizations that the policy lists. Keys have only sha256 and name: their field key is zero. The
// caller may change the slice.
func (n *names) all() (all []subject) {
	for hash, name := range n.policy.AllKeys() {
		all = append(all, subject{sha256: hash, name: name})
	}
	for o := range n.policy.AllOrganizations() {
		all = append(all, n.ofOrganization(o))
	}
	return all
}

// digits returns the SHA-256 in hex, or "" if it is not known.
func (s subject) digits() string {
	if s.sha256 == [sha256.Size]byte{} {
		return ""
	}
	return hex.EncodeToString(s.sha256[:])
}

// String returns the name and a hash by which an operator can ask for s.
func (s subject) String() string {
	text := "hash " + cmp.Or(s.digits(), s.key.ID.String())[:2*minPrefix]
	if s.organization != "" {
		text = "organization " + s.organization
	}
	if s.name != "" {
		text += " (" + s.name + ")"
	}
	return text
}

// plainName returns name as names are compared: an ü is the same whether it is one character or two.
func plainName(name string) string { return norm.NFC.String(policy.CleanName(name)) }

// named returns the keys and organizations that have this name, which must not be blank.
// With key_lookup it asks all nodes, which blocks, and also returns those that did not answer.
func (s *service) named(ctx context.Context, n *names, name string) (fit []subject, unanswered []string) {
	name = plainName(name)
	fit = n.all()
	if n.looksUp() {
		var found map[limiter.Identity]subject
		found, unanswered = s.find(ctx, n, peer.Query{SearchCache: true, Name: n.hasher.Key(name), Keys: []limiter.Key{n.hasher.Organization(name)}})
		for _, c := range found {
			if c.lookedUp {
				fit = append(fit, c)
			}
		}
	}
	return slices.DeleteFunc(fit, func(c subject) bool { return norm.NFC.String(c.name) != name && c.organization != name }), unanswered
}

// byName returns the one key or organization that has this name. No error repeats the name: it may be an API key. For a key it
// asks all nodes for the identity, which blocks. It fails if none or several have the name.
// n is the current s.names. The errors are gRPC errors for the operator.
func (s *service) byName(ctx context.Context, n *names, name string) (subject, error) {
	name = plainName(name)
	if length := utf8.RuneCountInString(name); length == 0 || length > policy.MaxName {
		return subject{}, field("name").OutOfRange("has %d characters, must have 1 to %d", length, policy.MaxName)
	}
	fit, unanswered := s.named(ctx, n, name)
	switch {
	case len(fit) == 0 && n.looksUp():
		return subject{}, field("name").Invalid("no key or organization has exactly this name in the policy or in a node's cache. " +
			cachedSince + ". Try the API key itself, its full SHA-256, or the organization's ID" + silent(unanswered))
	case len(fit) == 0:
		return subject{}, field("name").Invalid("no key or organization in the policy has this name" + nearest(n.all(), name))
	case len(fit) > 1:
		return subject{}, n.ambiguous("name", fit)
	case fit[0].lookedUp && len(unanswered) > 0: // a reset must not hit another customer of the same name
		return subject{}, field("name").Invalid("matches " + fit[0].String() + ", but a node that is not responding may know other matches. " +
			"Use the hash or the organization instead of the name" + silent(unanswered))
	case fit[0].organization != "" || fit[0].lookedUp:
		return fit[0], nil
	}
	found, unanswered := s.find(ctx, n, peer.Query{Prefix: fit[0].digits()})
	for _, c := range found {
		return c, nil
	}
	if !n.hasCounts(fit[0]) {
		fit[0].uncounted = unseen("name", fit[0], unanswered)
	}
	return fit[0], nil
}

// hashPrefix returns the hex digits of text, and whether they can be the beginning of a hash.
func hashPrefix(text string) (prefix string, ok bool) {
	prefix = strings.ToLower(strings.Trim(text, " …"))
	return prefix, len(prefix) >= minPrefix && len(prefix) <= 2*sha256.Size && strings.Trim(prefix, "0123456789abcdef") == ""
}

// hashed returns the keys and organizations whose identity or SHA-256 begins with prefix, and the nodes that did not answer.
// prefix must be lower-case hex digits, as hashPrefix returns them. It asks all nodes, which blocks. A key that only the policy
// knows has a zero field key.
func (s *service) hashed(ctx context.Context, n *names, prefix string) (fit []subject, unanswered []string) {
	found, unanswered := s.find(ctx, n, peer.Query{Prefix: prefix, SearchCache: n.looksUp()})
	if len(found) == 0 {
		found = s.findByMeters(ctx, n, prefix)
	}
	fit = slices.Collect(maps.Values(found))
	for _, c := range n.all() {
		switch {
		case c.organization != "":
			if _, twice := found[c.key.ID]; !twice && strings.HasPrefix(c.key.ID.String(), prefix) {
				fit = append(fit, c)
			}
		case nameindex.HasPrefix(c.sha256, prefix) && !slices.ContainsFunc(fit, func(f subject) bool { return f.sha256 == c.sha256 }):
			fit = append(fit, c)
		}
	}
	return fit, unanswered
}

// byHash returns the one key or organization whose identity or SHA-256 begins with text. No error repeats text. text needs
// minPrefix hex digits at least, and surePrefix while a node does not answer. It asks all nodes, which blocks. It fails if none
// or several fit, but a full SHA-256 that none fits is left to the application. n is the current s.names. The errors are gRPC
// errors for the operator.
func (s *service) byHash(ctx context.Context, n *names, text string) (subject, error) {
	prefix, ok := hashPrefix(text)
	if !ok {
		return subject{}, field("hash").Invalid(fmt.Sprintf("must be %d to %d hex digits from the start of a key's identity or sha256", minPrefix, 2*sha256.Size))
	}
	fit, unanswered := s.hashed(ctx, n, prefix)
	switch {
	case len(fit) == 0 && n.looksUp() && len(prefix) == 2*sha256.Size:
		return unseenLookedUp(prefix, unanswered), nil
	case len(fit) == 0 && n.looksUp():
		return subject{}, field("hash").Invalid("matches no sha256 in the policy or in a node's cache, and no identity of a key with counts. " +
			cachedSince + ". Try the API key itself, or all 64 digits of its SHA-256" + silent(unanswered))
	case len(fit) == 0:
		return subject{}, field("hash").Invalid("matches no sha256 in the policy, and no identity of a key with counts" + silent(unanswered))
	case len(fit) > 1:
		return subject{}, n.ambiguous("hash", fit)
	case !n.hasCounts(fit[0]):
		fit[0].uncounted = unseen("hash", fit[0], unanswered)
	case len(unanswered) > 0 && len(prefix) < surePrefix:
		return subject{}, field("hash").Invalid(fmt.Sprintf("must have %d digits while a node is not responding%s", surePrefix, silent(unanswered)))
	}
	return fit[0], nil
}

// find asks all nodes for the keys that match q. It returns those whose identity is known, and the nodes that did not answer,
// each with the reason. n supplies the names.
func (s *service) find(ctx context.Context, n *names, q peer.Query) (found map[limiter.Identity]subject, unanswered []string) {
	byNode, unanswered := s.findByNode(ctx, q)
	found = make(map[limiter.Identity]subject)
	for _, keys := range byNode {
		for _, k := range keys {
			if c := n.ofFound(k); k.Key != (limiter.Key{}) && c.outranks(found[k.Key.ID]) {
				found[k.Key.ID] = c
			}
		}
	}
	return found, unanswered
}

// findByNode returns each node's matches for q. It blocks for memberTimeout at most, or searchTimeout for a search.
func (s *service) findByNode(ctx context.Context, q peer.Query) (byNode map[string][]peer.FoundKey, unanswered []string) {
	timeout := timeoutFor(ctx)
	if q.SearchCache {
		timeout = timeoutUpTo(ctx, searchTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	byNode, errs := s.Cluster.Find(ctx, q)
	return byNode, reasons(errs)
}

// outranks reports whether s says more than other, which is about the same identity or zero. Of two
// cached answers the newer one counts.
func (s subject) outranks(other subject) bool {
	if s.cached != nil && other.cached != nil {
		return s.cached.age < other.cached.age
	}
	return other.cached == nil && (s.cached != nil || other.digits() == "")
}

// reasons returns a line for each node's error, sorted by the node's name.
func reasons(errs map[string]error) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(errs)) {
		all = append(all, name+": "+errs[name].Error())
	}
	return all
}

// silent returns the end of an error that names the nodes without an answer, or "" if there are none.
func silent(unanswered []string) (text string) {
	for _, why := range unanswered {
		text += "\n  no response from " + why
	}
	return text
}

// unseen returns the error for a key that the policy lists, and whose identity no node knows. by is the field that names the key.
func unseen(by string, of subject, unanswered []string) error {
	return field(by).Invalid("the policy lists " + of.String() + ", but the key's counts can't be found. No node has seen a request for the key " +
		"since the node started or the key was listed. Try again after the key's next request, or use the API key itself or its identity" + silent(unanswered))
}

// unseenLookedUp returns the subject for a full SHA-256, in hex, that only the application can know.
func unseenLookedUp(digits string, unanswered []string) subject {
	of := subject{lookedUp: true}
	_, _ = hex.Decode(of.sha256[:], []byte(digits)) // hashPrefix has checked them
	of.uncounted = field("hash").Invalid("matches no key in the policy or in a node's cache, so the key's counts can't be found. " +
		cachedSince + ". Try the API key itself, or the key's organization" + silent(unanswered))
	return of
}

// ambiguous returns the gRPC error for a request whose field by, "name" or "hash", fits all subjects in fit. The error lists up
// to maxCandidates of them, with their tiers.
func (n *names) ambiguous(by string, fit []subject) error {
	lines := make([]string, len(fit))
	for i, c := range fit {
		lines[i] = c.String()
		tier := n.policy.Listed(c.sha256).Tier
		if o := n.organizations[c.key.ID]; o != nil {
			tier = o.Tier
		}
		if tier != nil {
			lines[i] += ", tier " + tier.Name()
		}
		lines[i] += n.cachedDetails(c)
	}
	slices.Sort(lines)
	count, source := fmt.Sprint(len(fit)), "the policy file"
	if slices.ContainsFunc(fit, func(c subject) bool { return c.lookedUp }) {
		source = "your application"
		if len(fit) >= peer.MaxNamed {
			count = "at least " + count
		}
	}
	if len(lines) > maxCandidates {
		// An organization often shares its name with its keys, and is the likeliest to be meant.
		keys, _ := slices.BinarySearch(lines, "organization ")
		lines = slices.Concat(lines[keys:], lines[:keys])
		lines = append(lines[:maxCandidates], fmt.Sprintf("and %d more in %s", len(lines)-maxCandidates, source))
	}
	return field(by).Invalid(fmt.Sprintf("has %s matches. Choose one by its hash or its organization:\n  %s", count, strings.Join(lines, "\n  ")))
}

// nearest returns the end of an error that suggests the subject in all whose name is most like name. Case does not count, and a
// name that contains name comes first. Any other must differ in at most a third of the characters. The text begins with its own
// separator. It is "" if no name is near enough, and says so if all has no names at all.
func nearest(all []subject, name string) string {
	name = strings.ToLower(name)
	var best subject
	minDistance, hasNames := -1, false
	for _, c := range all {
		other := strings.ToLower(plainName(cmp.Or(c.name, c.organization)))
		if other == "" {
			continue
		}
		hasNames = true
		d := editdistance.Between(name, other)
		if !strings.Contains(other, name) {
			if 3*d > max(utf8.RuneCountInString(name), utf8.RuneCountInString(other)) {
				continue
			}
			d += policy.MaxName
		}
		if minDistance < 0 || d < minDistance || d == minDistance && c.String() < best.String() {
			best, minDistance = c, d
		}
	}
	switch {
	case !hasNames:
		return ". The policy defines no names. To name a key, set its name field"
	case minDistance < 0:
		return ""
	}
	return ". The closest match is " + best.String()
}
