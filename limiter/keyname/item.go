package keyname

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"strings"
)

// itemPrefix has a space, so no valid API key begins with it.
const itemPrefix = "also "

// An Item builds the key under which an entry of a gateway route's also counts a request. Add the
// entry's parts in their order. The gateway and the commands for operators must agree on the result,
// and so must all releases, because the counts are stored under it.
//
// Each part is hashed with its kind and length. A value that a client chooses therefore never
// stands for a customer, an address or two other values.
type Item struct{ data []byte }

// NewItem begins the key of an entry with this tier.
func NewItem(tier string) Item {
	return Item{make([]byte, 0, 128)}.with('t', tier)
}

// APIKey adds an API key, by its SHA-256.
func (i Item) APIKey(hash [sha256.Size]byte) Item { return i.with('k', string(hash[:])) }

// Organization adds the ID of an organization.
func (i Item) Organization(id string) Item { return i.with('o', id) }

// Address adds the key of a client's address, which begins with AddressPrefix.
func (i Item) Address(key string) Item { return i.with('a', key) }

// Route adds the pattern of a route.
func (i Item) Route(pattern string) Item {
	return i.with('r', strings.Join(strings.Fields(pattern), " "))
}

// Value adds a value from a request's path, query or headers. Routes can take one item from different places.
func (i Item) Value(value string) Item { return i.with('v', value) }

func (i Item) with(kind byte, part string) Item {
	data := binary.AppendUvarint(append(i.data, kind), uint64(len(part)))
	return Item{append(data, part...)}
}

// Key returns the key to send to the nodes.
func (i Item) Key() string {
	sum := sha256.Sum256(i.data)
	return itemPrefix + hex.EncodeToString(sum[:])
}

// IsItem reports whether key is a result of [Item.Key], which the application is never asked about.
func IsItem(key string) bool {
	return len(key) == len(itemPrefix)+2*sha256.Size && strings.HasPrefix(key, itemPrefix)
}
