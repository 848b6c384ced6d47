package route

import (
	"crypto/sha256"

	"github.com/overten/sluice/limiter/keyname"
)

// An Owner is whom the parts customer and key stand for.
type Owner struct {
	Organization string            // "": the key has none
	KeyHash      [sha256.Size]byte // of the API key
	// Address is the key of the client's address. If it is set, it stands in for the API key.
	Address string

	// The billing days, or 0. The key's is its organization's unless it has its own.
	KeyRenewsOn, OrganizationRenewsOn uint8
}

// ItemKey returns the key under which the nodes count an item of this limit. values has one value for
// each of a.By: the address's key, the route's pattern, or what the request has in that place.
func (a *Also) ItemKey(owner *Owner, values []string) string {
	key := keyname.NewItem(a.Tier)
	for i, part := range a.By {
		switch value := values[i]; {
		case part.Kind == ByKey:
			key = owner.addKey(key)
		case part.Kind == ByAddress:
			key = key.Address(value)
		case part.Kind == ByRoute:
			key = key.Route(value)
		case part.Kind != ByCustomer && value != "":
			key = key.Value(value)
		// A missing value stands for the customer. With one count for all who leave the value out, one
		// customer could block the others.
		case owner.Organization != "":
			key = key.Organization(owner.Organization)
		default:
			key = owner.addKey(key)
		}
	}
	return key.Key()
}

// RenewsOn returns the day on which the monthly quotas of an item begin, or 0 for the 1st. An item that
// belongs to one key or organization has its billing day. The arguments are as for [Also.ItemKey].
func (a *Also) RenewsOn(owner *Owner, values []string) (day uint8) {
	for i, part := range a.By {
		switch isCustomer := part.Kind == ByCustomer || values[i] == ""; {
		case part.Kind == ByKey, isCustomer && owner.Organization == "":
			return owner.KeyRenewsOn
		case isCustomer:
			day = owner.OrganizationRenewsOn
		}
	}
	return day
}

func (o *Owner) addKey(key keyname.Item) keyname.Item {
	if o.Address != "" {
		return key.Address(o.Address)
	}
	return key.APIKey(o.KeyHash)
}
