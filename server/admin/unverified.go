package admin

import (
	"cmp"
	"context"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
)

// With key_lookup.on_failure: default_tier, a key has a separate count while its lookup fails.

func (n *names) hasFallback() bool {
	return n.looksUp() && n.policy.KeyLookup().UseDefaultTier && n.policy.DefaultTier() != nil
}

// unverifiedKeyOf returns the Key of the subject's separate count. It is derived from the API key's
// text, so ok is false if req has only a name or a hash, and if the subject can't have such a count.
func (n *names) unverifiedKeyOf(of subject, req keyRequest) (key limiter.Key, ok bool) {
	if !n.hasFallback() || !of.lookedUp || of.organization != "" || req.GetKey() == "" {
		return limiter.Key{}, false
	}
	return n.hasher.Key(keyname.UnverifiedKey(req.GetKey())), true
}

// addUnverifiedUsage adds the separate count if it has usage, or decides the key's requests now.
func (in *inspection) addUnverifiedUsage(ctx context.Context) {
	key, _ := in.names.unverifiedKeyOf(in.subject, in.req)
	if key = cmp.Or(key, in.unverifiedKey); key == (limiter.Key{}) {
		return
	}
	usage, err := in.readCount(ctx, key, in.names.policy.DefaultTier())
	if err == nil && (usage.GetFound() || in.standing.unverified) {
		in.resp.UnverifiedUsage = usage
	}
}
