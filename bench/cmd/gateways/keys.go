package main

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/overten/sluice/bench/internal/stack"
	"github.com/overten/sluice/bench/internal/traffic"
)

const (
	keyPrefix = "sk_live_"
	probeKey  = keyPrefix + "probe"
)

// listed returns the entry of a policy's keys that gives a key a tier.
func listed(key, tier string) string {
	return fmt.Sprintf("  - {sha256: %x, tier: %s}\n", sha256.Sum256([]byte(key)), tier)
}

// bearer returns a request with a key in its usual spelling.
func bearer(path, key string) []byte {
	return traffic.Get(stack.Address, path, "Authorization: Bearer "+key)
}

// spelling returns the nth of many ways to send one key, all of which a node accepts.
func spelling(key string, nth int) []string {
	const forms = 8
	blanks := strings.Repeat(" ", 1+nth/forms%16)
	return [forms][]string{
		{"Authorization: Bearer " + key},
		{"Authorization: bearer " + key},
		{"authorization: BEARER " + blanks + key},
		{"Authorization: Bearer\t" + key + blanks},
		{"X-Api-Key: " + key},
		{"x-api-key: " + blanks + key + blanks},
		{"Authorization: Bearer" + blanks + key, "X-Api-Key: " + key},
		{fmt.Sprintf("Authorization: Basic %d", nth), "X-Api-Key: " + key},
	}[nth%forms]
}

// randomKeys returns requests whose keys are drawn at random from a set of the given size.
func randomKeys(path string, keys, seed uint64) traffic.Source {
	random := rand.New(rand.NewPCG(seed, 0))
	head, tail, _ := strings.Cut(string(bearer(path, keyPrefix+"\x00")), "\x00")
	var request []byte
	return func() []byte {
		request = fmt.Appendf(request[:0], "%s%016x%s", head, random.Uint64N(keys), tail)
		return request
	}
}
