package lookup

import (
	"strings"
	"testing"

	"github.com/overten/sluice/limiter/policy"
)

// Whatever an entry has in it, it is rejected or gives an answer that a node can decide by.
func FuzzEntry(f *testing.F) {
	p, err := policy.Parse([]byte("tiers: {pro: {windows: [{limit: 5}]}}\ncall_limits: {}"))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(`{"tier": "pro", "name": "A\u0000", "organization": {"id": 1, "limits": "=5/1m;2;tokens=9/1h"}}`)
	f.Add(`{"status": "revoked", "tier": "` + strings.Repeat("x", 70_000) + `"}`)
	f.Fuzz(func(t *testing.T, entry string) {
		r, _, err := parseEntry([]byte(entry), Hash{}, p)
		if !r.exists() {
			return
		}
		a, resolveErr := r.resolve(p)
		lacksTier := a.Tier == nil || a.Organization.Name != "" && a.Organization.Tier == nil
		if err != nil || resolveErr != nil || a.Status == policy.Active && lacksTier ||
			strings.ContainsFunc(a.Name+a.Organization.Name+a.Organization.DisplayName, isControl) || len(r.packed) != int(r.ends[texts-1]) {
			t.Errorf("%+v, %v, %v", a, err, resolveErr)
		}
	})
}
