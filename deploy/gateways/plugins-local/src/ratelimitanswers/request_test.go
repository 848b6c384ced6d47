package ratelimitanswers

import (
	"strings"
	"testing"

	"github.com/overten/sluice/limiter/contract"
)

func TestKeysAreParsedAsByTheNode(t *testing.T) {
	parts := []string{"", " ", "\t", "\u00a0", "\u0085", "\u2028", "\u200b", "\u0090", "\x7f", "\xe9", "\ufffd", ",", "é", "k", strings.Repeat("k", 256)}
	for _, scheme := range []string{"", "Bearer", " bEARER", "Basic", "Bearers"} {
		for _, a := range parts {
			for _, b := range parts {
				for _, c := range parts {
					for _, apiKey := range []string{"", b, b + c, "other"} {
						authorization := scheme + a + b + c
						if got, want := parseKey(authorization, apiKey), contract.APIKey(authorization, apiKey); got != want {
							t.Fatalf("%q and %q: got %q, want %q", authorization, apiKey, got, want)
						}
					}
				}
			}
		}
	}
}
