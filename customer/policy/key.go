package policy

import (
	"crypto/sha256"
	"encoding/hex"
	"unsafe"
)

// A keyHash is the SHA-256 of a raw key: all that the directory has of it.
type keyHash [sha256.Size]byte

// HashKey returns the SHA-256 of a raw key in hex, for the field sha256 of the policy file.
func HashKey(raw string) string {
	h := hashOf(raw)
	return hex.EncodeToString(h[:])
}

// hashOf returns the SHA-256 of key. It does not allocate, as []byte(key) would for a long key.
func hashOf(key string) keyHash {
	return sha256.Sum256(unsafe.Slice(unsafe.StringData(key), len(key))) // the bytes are only read
}
