package policy

import (
	"crypto/sha256"
	"strings"
	"testing"
)

func TestHashKey(t *testing.T) {
	// The value is the well-known one of FIPS 180-2, for "abc".
	const want = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
	if got := HashKey("abc"); got != want {
		t.Errorf("HashKey(abc) = %s, want %s", got, want)
	}
	for n := range 257 {
		key := strings.Repeat("x", n)
		if got, want := hashOf(key), keyHash(sha256.Sum256([]byte(key))); got != want {
			t.Errorf("a key of %d bytes: %x, want %x", n, got, want)
		}
	}
}
