package route

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/web/httpvalue"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// A Limit is one count that a request must fit.
type Limit struct {
	Key      string // under which the nodes count it
	TierName string // to send to the nodes
	// Tier is nil if the gateway's policy doesn't have it.
	Tier *limiter.Tier
	// Organization is set if the key has only the limits of this organization.
	Organization string
}

// A Price is what a request takes from each of its limits.
type Price struct {
	Cost      uint32 // units of the tier's own windows
	Meters    map[string]uint32
	Run       bool // it holds a slot while it is served
	Estimated bool // Cost is only reserved, and the upstream reports the real cost
	// EstimatedMeters are the entries of Meters that are only reserved. Only [Rule.Limits] sets them.
	EstimatedMeters map[string]uint32
}

// Price returns the lowest price of a request on a route that is counted. hasTokens says that the request
// reserves tokens too. A request that takes from no meter costs at least one unit, or nothing would limit it.
func (r *Rule) Price(hasTokens bool) Price {
	price := Price{Cost: max(r.Cost, 1), Meters: r.Meters, Run: r.Run, Estimated: r.CostFrom.Header != ""}
	if r.MetersOnly && (len(r.Meters) > 0 || hasTokens) {
		price.Cost = 0
	}
	return price
}

// Limits are all limits that a request must fit, and what it takes from them.
type Limits struct {
	Price
	Own    Limit
	Shared Limit // of the organization; zero unless the key has two counts
	// Items has a visitor's address, and then the counts of the route's also.
	Items []Limit
}

// OneUnit returns the limits of a request that takes one unit from the caller and its organization.
func OneUnit(c *Caller) Limits {
	return Limits{Price: Price{Cost: 1}, Own: c.Own(), Shared: c.Shared}
}

// Settings are the parts of the gateway's configuration that limits depend on.
type Settings struct {
	Policy         *policy.Policy
	AddressTier    *limiter.Tier // of requests without a key
	TrustedProxies []netip.Prefix
	LimitingOff    bool
}

// AddressBlocked is the error for a request with a key whose address is suspended or revoked.
var AddressBlocked = &contract.Error{Code: contract.Forbidden, Message: "Requests from this IP address are blocked."}

// Ambiguous is the error for a request that is malformed, or whose readings contradict each other.
var Ambiguous = &contract.Error{
	Code: contract.InvalidRequest,
	Message: "The path or the method could mean more than one endpoint. Please write both exactly as the API documents them, " +
		"without dot segments, escaped slashes, path parameters or an override of the method.",
}

// Limits returns the limits of the caller's request on this route, or an error for the client. A
// request that isn't counted has no items, but its address may still be blocked. body is empty unless
// the request has one and [Rule.ReadsBody].
func (r *Rule) Limits(req *http.Request, body httpvalue.Body, c *Caller, s Settings) (Limits, *contract.Error) {
	limits := Limits{Price: r.Price(false), Own: c.Own(), Shared: c.Shared}
	values := httpvalue.Request{Header: req.Header, Query: req.URL.RawQuery, Body: body}
	var e *contract.Error
	if len(r.Also) > 0 || c.Visitor {
		limits.Items, e = r.items(req, &values, c, s)
	}
	if e == nil && !s.LimitingOff {
		e = r.measure(&limits.Price, &values)
	}
	return limits, e
}

func (r *Rule) items(req *http.Request, values *httpvalue.Request, c *Caller, s Settings) (items []Limit, _ *contract.Error) {
	entries := r.alsoFor(c, s.AddressTier, make([]*Also, 0, MaxAlso))
	reader := itemReader{request: req, policy: s.Policy}
	if c.Visitor || slices.ContainsFunc(entries, (*Also).ReadsAddress) {
		reader.address = AddressKey(req, s.TrustedProxies)
		reader.listed = AddressEntry(s.Policy, reader.address, s.AddressTier)
	}
	if reader.listed.Known && reader.listed.Status != policy.Active {
		return nil, AddressBlocked
	}
	if r.Unlimited || s.LimitingOff {
		return nil, nil
	}
	if c.Visitor {
		items = append(items, limitOf(reader.address, cmp.Or(reader.listed.Tier, s.AddressTier)))
	}
	reader.owner = ownerOf(c, reader.address)
	readings := values.Readings(make([]httpvalue.Request, 0, 1))
	for _, a := range entries {
		for _, reading := range readings {
			item, e := reader.item(a, reading)
			if e != nil {
				return nil, e
			}
			if item.Key != c.Key && !slices.Contains(items, item) { // a request without a key counts for its address anyway
				items = append(items, item)
			}
			if len(items) > maxItems(c) {
				return nil, Ambiguous
			}
		}
	}
	return items, nil
}

// maxItems returns how many items fit into one call next to the caller's own limits. Only a request with
// several readings can have more.
func maxItems(c *Caller) int {
	if c.Shared.Tier == nil {
		return MaxAlso + 1
	}
	return MaxAlso
}

// alsoFor appends the entries of r.Also that apply to the caller.
func (r *Rule) alsoFor(c *Caller, addressTier *limiter.Tier, entries []*Also) []*Also {
	for i := range r.Also {
		a := &r.Also[i]
		if a.AppliesTo(c.Tier) || a.AppliesTo(c.Shared.Tier) || c.Visitor && a.AppliesTo(addressTier) {
			entries = append(entries, a)
		}
	}
	return entries
}

func limitOf(key string, tier *limiter.Tier) Limit {
	return Limit{Key: key, TierName: tier.Name(), Tier: tier}
}

// ownerOf returns the caller as the owner of items. A visitor could make up a new key for each request,
// so its address stands in for its key.
func ownerOf(c *Caller, address string) Owner {
	owner := Owner{Organization: c.Organization.Name}
	switch {
	case c.Anonymous:
		owner.Address = c.Key
	case c.Visitor:
		owner.Address = address
	default:
		owner.KeyHash = sha256.Sum256([]byte(c.Own().Key))
		owner.KeyRenewsOn, owner.OrganizationRenewsOn = c.RenewsOn, c.Organization.RenewsOn
	}
	return owner
}

// An itemReader reads the parts of a request that make up the keys of its items.
type itemReader struct {
	request *http.Request
	policy  *policy.Policy
	owner   Owner

	// These are zero unless an item needs them.
	address string            // the key of the client's address
	listed  policy.Resolution // the policy's entry for it
}

// item returns the count that a has for the request, in one reading of its query and form.
func (r *itemReader) item(a *Also, reading httpvalue.Request) (Limit, *contract.Error) {
	if l := &r.listed; hasPlan(l) && a.YieldsTo(l.Tier.Name(), l.OwnLimits()) {
		return limitOf(r.address, l.Tier), nil
	}
	values := make([]string, 0, MaxParts)
	for _, part := range a.By {
		value, ok := r.value(a, part, reading)
		if !ok {
			return Limit{}, &contract.Error{Code: contract.InvalidRequest, Message: fmt.Sprintf(
				"The request has different or malformed values for %s. Please send exactly one.", part.Name)}
		}
		values = append(values, value)
	}
	tier, _ := r.policy.Tier(a.Tier) // the configuration is valid
	tier = tier.RenewingOn(int(a.RenewsOn(&r.owner, values)))
	return Limit{Key: a.ItemKey(&r.owner, values), TierName: tier.Ref(), Tier: tier}, nil
}

// hasPlan reports whether an address's entry names a tier, an organization or limits.
func hasPlan(r *policy.Resolution) bool {
	return r.Known && (r.Entry.Tier != nil || r.Organization != nil || r.OwnLimits())
}

func (r *itemReader) value(a *Also, part Part, reading httpvalue.Request) (value string, ok bool) {
	switch part.Kind {
	case ByCustomer, ByKey:
		return "", true
	case ByAddress:
		return r.address, true
	case ByRoute:
		return a.Pattern, true
	case ByPath:
		return part.canonical(part.Variable.In(cmp.Or(a.path, r.request.URL.EscapedPath()))), true
	case ByHeader:
		if strings.EqualFold(part.Name, "Host") { // net/http keeps it apart from the other headers
			return part.canonical(strings.ToLower(r.request.Host)), true
		}
	case ByQuery, ByBody:
	}
	return part.valueIn(&reading)
}
