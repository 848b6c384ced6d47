package gateway

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
)

// An item is a count that a request must fit in addition to its caller's. It is that of an entry of
// the route's also, or that of the client's address.
type item struct {
	key  string
	tier *limiter.Tier // nil for an address if the gateway has no policy file
}

// addTo makes req count for the item too. req must have its final cost.
func (it item) addTo(req *admit.Request) {
	check := client.CheckRequest{Key: it.key, Tier: it.tier.Name()}
	if req.Cost == 0 { // the route counts only in meters, but the item's windows must still count the request
		check.Cost = client.Cost(1)
	}
	if it.tier.Concurrent() == 0 {
		req.WithoutSlot = append(req.WithoutSlot, len(req.Also))
	}
	req.Also = append(req.Also, check)
}

// findItems returns the request's items, or an error for the client.
func (x *exchange) findItems() (items []item, _ *contract.Error) {
	c, r := &x.caller, x.rules
	entries := make([]*config.Also, 0, config.MaxAlso)
	for i := range x.route.Also {
		a := &x.route.Also[i]
		if a.AppliesTo(c.Tier) || a.AppliesTo(c.shared.tier) || c.visitor && a.AppliesTo(r.anonymous.Local) {
			entries = append(entries, a)
		}
	}
	reader := itemReader{request: x.request, caller: c, rules: r}
	if c.visitor || slices.ContainsFunc(entries, (*config.Also).ReadsAddress) {
		reader.address = r.addressKeyOf(x.request)
		reader.listed = r.entryOfAddress(reader.address)
	}
	if reader.listed.Known && reader.listed.Status != policy.Active {
		return nil, c.blockAddress()
	}
	if x.unlimited() {
		return nil, nil
	}
	if c.visitor {
		items = append(items, item{reader.address, cmp.Or(reader.listed.Tier, r.anonymous.Local)})
	}
	for _, a := range entries {
		it, e := reader.item(a)
		if e != nil {
			return nil, e
		}
		if it.key != c.key && !slices.Contains(items, it) { // a request without a key counts for its address anyway
			items = append(items, it)
		}
	}
	return items, nil
}

// blockAddress returns the error for a request with a key whose address is suspended or revoked.
func (c *caller) blockAddress() *contract.Error {
	c.judgedByAddress = true
	return &contract.Error{Code: contract.Forbidden, Message: "Requests from this IP address are blocked."}
}

// An itemReader reads the parts of a request that make up the keys of its items.
type itemReader struct {
	request *http.Request
	caller  *caller
	rules   *rules

	// These are zero unless an item needs them.
	address string            // the key of the client's address
	listed  policy.Resolution // the policy's entry for it
}

// item returns the count that a has for the request.
//
// If the policy gives the address other limits than a does, and a counts nothing but addresses, those
// limits win. The nodes find them under the address's own key, so that is the count.
func (r itemReader) item(a *config.Also) (item, *contract.Error) {
	if l := &r.listed; l.Known && a.CountsAddresses() && (l.Tier.Name() != a.Tier || l.OwnLimits()) {
		return item{r.address, l.Tier}, nil
	}
	key, e := r.key(a)
	tier, _ := r.rules.Policy.Tier(a.Tier) // the configuration is valid
	return item{key, tier}, e
}

func (r itemReader) key(a *config.Also) (string, *contract.Error) {
	key := keyname.NewItem(a.Tier)
	for _, part := range a.By {
		switch part.Kind {
		case config.ByCustomer:
			key = r.withCustomer(key)
		case config.ByKey:
			key = r.withKey(key)
		case config.ByAddress:
			key = key.Address(r.address)
		case config.ByRoute:
			key = key.Route(a.Pattern)
		case config.ByHeader, config.ByQuery, config.ByPath:
			value, ok := r.value(part)
			switch {
			case !ok:
				return "", &contract.Error{Code: contract.InvalidRequest, Message: fmt.Sprintf(
					"The request has different or malformed values for %s. Please send exactly one.", part.Name)}
			case value == "": // with one count for all who leave the value out, one customer could block the others
				key = r.withCustomer(key)
			default:
				key = key.Value(value)
			}
		}
	}
	return key.Key(), nil
}

func (r itemReader) withCustomer(key keyname.Item) keyname.Item {
	if id := r.caller.Organization.Name; id != "" {
		return key.Organization(id)
	}
	return r.withKey(key)
}

func (r itemReader) withKey(key keyname.Item) keyname.Item {
	switch {
	case r.caller.address:
		return key.Address(r.caller.key)
	case r.caller.visitor: // it could make up a new key for each request
		return key.Address(r.address)
	}
	return key.APIKey(sha256.Sum256([]byte(r.caller.countedKey())))
}

// value returns the value of a header, a query parameter or a path variable, or "" if there is none. It
// returns false if upstreams could differ over the value.
func (r itemReader) value(part config.Part) (value string, ok bool) {
	var values []string
	switch {
	case part.Kind == config.ByPath:
		values = []string{part.Variable.In(r.request.URL.EscapedPath())}
	case part.Kind == config.ByQuery:
		for raw := range httptext.QueryValues(r.request.URL.RawQuery, part.Name) {
			decoded, err := url.QueryUnescape(raw)
			if err != nil {
				return "", false
			}
			values = append(values, decoded)
		}
	case strings.EqualFold(part.Name, "Host"): // net/http keeps it apart from the other headers
		values = []string{strings.ToLower(r.request.Host)}
	default:
		values = slices.Collect(httptext.HeaderValues(r.request.Header, part.Name))
	}
	for i, v := range values {
		if v = strings.TrimSpace(v); part.Normalize {
			v = normalized(v)
		}
		if i > 0 && v != value {
			return "", false
		}
		value = v
	}
	return value, true
}

// normalized returns value in lowercase, or without its leading zeros if it is a whole number.
func normalized(value string) string {
	if value == "" || strings.Trim(value, "0123456789") != "" {
		return strings.ToLower(value)
	}
	return strings.TrimLeft(value[:len(value)-1], "0") + value[len(value)-1:]
}

// culprit returns the item that denies the request or would deny it, or nil if that is the caller or
// its organization.
func (x *exchange) culprit(v *admit.Verdict) *item {
	i := v.Culprit - 1
	if x.caller.shared.tier != nil {
		i--
	}
	if i < 0 {
		return nil
	}
	return &x.items[i]
}

var errItemsRejected = errors.New("the nodes reject the keys of a route's also as unknown: give them the gateway's policy, with any_key in the tiers of also and anonymous")

// checkItemsAccepted turns a denial into an error if the nodes' policy rules out a key that the
// gateway has made. The client must not be told that its own key is invalid.
func (x *exchange) checkItemsAccepted(v *admit.Verdict) {
	if v.Reason == client.KeyUnknown && len(x.items) > 0 && (x.caller.address || x.culprit(v) != nil) {
		v.Err = errItemsRejected
	}
}

// restoreItemHeaders gives the upstream the headers by which the request was counted, even if the
// header Connection names them.
func restoreItemHeaders(out, in http.Header, route *config.Route) {
	for _, a := range route.Also {
		for _, part := range a.By {
			if part.Kind == config.ByHeader {
				httptext.CopyHeader(out, in, part.Name)
			}
		}
	}
}
