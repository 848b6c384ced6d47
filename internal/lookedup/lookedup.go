// Package lookedup has the convention by which the gateway tells nodes that it has looked up its
// keys itself. A node then doesn't wait for a lookup of its own, so a request waits for one lookup
// at most, and a node's restart or empty cache doesn't affect the gateway's customers.
//
// Only callers of the gRPC API can use it. Proxies don't pass their clients' headers on as metadata.
package lookedup

import "strings"

// Metadata is the name of gRPC metadata with any value. In a call that has it, the tier or limits
// that an item names take the place of a lookup. The policy's list of keys still wins. A tier's
// name may be followed by the key's renewal day, as in pro@17.
const Metadata = "x-sluice-looked-up"

// organizationPrefix has a space, so no valid API key begins with it.
const organizationPrefix = "@organization "

// OrganizationKey returns the key by which a call with Metadata names an organization that the
// policy doesn't list. The item's tier is then the organization's tier or limits.
func OrganizationKey(id string) string { return organizationPrefix + id }

// OrganizationID reverses OrganizationKey. It returns false for any other key.
func OrganizationID(key string) (id string, ok bool) {
	return strings.CutPrefix(key, organizationPrefix)
}

// AddressPrefix begins the key of a client's address. It has a colon, so no key that the gateway
// accepts from a client begins with it.
const AddressPrefix = "ip:"

// IsAddress reports whether a key in a call with Metadata is a client's address, which the
// application is never asked about.
func IsAddress(key string) bool { return strings.HasPrefix(key, AddressPrefix) }
