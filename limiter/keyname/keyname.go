// Package keyname builds the keys under which organizations, addresses, items and unverified API keys
// are counted. The counts are stored under these keys, so their bytes must never change. It also
// formats the periods in the names of per-request limits.
package keyname

import (
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"strings"
	"time"
)

// organizationPrefix has a space, so no valid API key begins with it.
const organizationPrefix = "@organization "

// OrganizationKey returns the key by which the gateway names an organization that the
// policy doesn't list. The item's tier is then the organization's tier or limits.
func OrganizationKey(id string) string { return organizationPrefix + id }

// OrganizationID reverses OrganizationKey. It returns false for any other key.
func OrganizationID(key string) (id string, ok bool) {
	return strings.CutPrefix(key, organizationPrefix)
}

// unverifiedSuffix has a space, so no valid API key ends with it.
const unverifiedSuffix = " unverified"

// UnverifiedKey returns the key under which on_failure: default_tier counts the requests of a key
// that the application has said nothing about. Gateways and nodes use the same one.
//
// It begins like the API key, so key_lookup.prefixes cover it. It is as secret as the API key, and has
// at most 256 bytes.
func UnverifiedKey(key string) string {
	const kept = 200
	hash := sha256.Sum256([]byte(key))
	return key[:min(len(key), kept)] + " " + hex.EncodeToString(hash[:16]) + unverifiedSuffix
}

// APIKeyOf reverses UnverifiedKey. It returns false for any other key, and if the API key was too
// long to be kept whole.
func APIKeyOf(unverified string) (key string, ok bool) {
	key, _, _ = strings.CutLast(strings.TrimSuffix(unverified, unverifiedSuffix), " ")
	return key, UnverifiedKey(key) == unverified
}

// MaxUnverifiedWait is the longest wait that the default tier may announce to an unverified key. The
// key gets its own limits as soon as it is verified, so a longer wait would mislead a paying customer.
const MaxUnverifiedWait = time.Minute

// IsUnverifiedKey reports whether a key from the gateway is a result of UnverifiedKey, which
// the application is never asked about.
func IsUnverifiedKey(key string) bool { return strings.HasSuffix(key, unverifiedSuffix) }

// AddressPrefix begins the key of a client's address. The gateway and the middleware accept no key from
// a client that begins with it.
const AddressPrefix = "ip:"

// AddressKey returns the key under which requests from a are counted: AddressPrefix and the address. All
// IPv6 addresses of a /64 network share a key, because a single client usually has the whole network. An
// IPv4 address within an IPv6 address has the key of the IPv4 address.
func AddressKey(a netip.Addr) string {
	switch a = PlainAddress(a); {
	case !a.IsValid():
		return AddressPrefix + "unknown" // as for a peer on a Unix socket
	case a.Is4():
		return AddressPrefix + a.String()
	}
	return AddressPrefix + netip.PrefixFrom(a, 64).Masked().String()
}

// nat64 has the prefixes that are reserved for translators: 64:ff9b::/96 and, for local use, 64:ff9b:1::/48.
var nat64 = netip.MustParsePrefix("64:ff9b::/47")

// PlainAddress returns the IPv4 address that a stands for, or else a. A NAT64 translator gives all IPv4
// clients the same /96 prefix, followed by their own address.
func PlainAddress(a netip.Addr) netip.Addr {
	if b := a.As16(); nat64.Contains(a) && [4]byte(b[8:12]) == [4]byte{} {
		return netip.AddrFrom4([4]byte(b[12:]))
	}
	return a.Unmap()
}

// IsAddress reports whether a key from the gateway is a client's address, which the
// application is never asked about.
func IsAddress(key string) bool { return strings.HasPrefix(key, AddressPrefix) }

// IsAPIKey reports whether the application can know a key: it is no address, item or result of UnverifiedKey.
func IsAPIKey(key string) bool { return !IsAddress(key) && !IsUnverifiedKey(key) && !IsItem(key) }
