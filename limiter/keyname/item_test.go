package keyname

import (
	"crypto/sha256"
	"strings"
	"testing"
)

// Counts are stored under this key, so another encoding would reset them in an upgrade.
func TestItemKeyStaysAsItIs(t *testing.T) {
	const want = "also a061576f158f61090e43e713820f8a8873e814a5e0825aee5f773e4d3fe5f44d"
	got := NewItem("item").Organization("acme").APIKey(sha256.Sum256([]byte("key"))).Address("ip:192.0.2.1").Route("GET  /a").Value("42").Key()
	if got != want || !IsItem(got) {
		t.Errorf("the key is %s, want %s", got, want)
	}
}

func TestAPIKeyOf(t *testing.T) {
	for key, kept := range map[string]bool{"sk_a": true, "two words": true, strings.Repeat("k", 200): true, strings.Repeat("k", 201): false} {
		if got, ok := APIKeyOf(UnverifiedKey(key)); ok != kept || ok && got != key {
			t.Errorf("%q: got %q, %t", key, got, ok)
		}
		if _, ok := APIKeyOf(key + " unverified"); ok {
			t.Errorf("%q is taken for an unverified key", key)
		}
	}
}
