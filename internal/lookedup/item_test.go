package lookedup

import (
	"crypto/sha256"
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
