package policy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/overten/sluice/limiter"
)

func TestCoverage(t *testing.T) {
	keys := func(n int, fields string) string {
		var entries []string
		for i := range n {
			entries = append(entries, "{sha256: "+HashKey(fmt.Sprint("key", i))+fields+"}")
		}
		return "keys: [" + strings.Join(entries, ", ") + "]\n"
	}
	blockedOrganization := "organizations: {acme: {tier: free, status: suspended}}\n" + keys(3, ", organization: acme")
	for name, test := range map[string]struct {
		file string
		want limiter.Coverage
	}{
		"no entries":             {"", limiter.KnowsNone},
		"blocked keys":           {keys(200, ", status: revoked"), limiter.KnowsNone},
		"100 keys":               {keys(100, ""), limiter.KnowsFew},
		"an organization":        {"organizations: {acme: {tier: free}}", limiter.KnowsFew},
		"a blocked organization": {blockedOrganization, limiter.KnowsNone},
		"101 keys":               {keys(101, ""), limiter.KnowsMany},
		"required keys":          {keys(1, "") + "require_known_keys: true", limiter.KnowsAll},
		"a lookup":               {"key_lookup: {url: 'http://app/keys'}", limiter.KnowsAll},
	} {
		p := mustParse(t, "tiers: {free: {windows: [{limit: 9}]}}\ndefault_tier: free\n"+test.file)
		if got := p.Coverage(); got != test.want {
			t.Errorf("%s: coverage %d, want %d", name, got, test.want)
		}
		if got, want := p.HasCustomers(), test.want != limiter.KnowsNone && name != "an organization"; got != want {
			t.Errorf("%s: HasCustomers is %t", name, got)
		}
	}
}
