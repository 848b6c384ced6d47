package policy_test

import (
	"fmt"

	"github.com/overten/sluice/customer/policy"
)

// The file of the package's comment. Its directory has the keys "test" and "test2".
func ExampleParse() {
	p, err := policy.Parse([]byte(`
tiers:
  free: {windows: [{limit: 10, per: 1m}], concurrent: 2}
  pro: {windows: [{limit: 60}, {limit: 20000, per: 1d}], concurrent: 10, max_body: 50MiB}
default_tier: free
keys:
  - {sha256: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08, tier: pro}
  - {sha256: 60303ae22b998861bce3b28f33eec1be758a213c86c93c076dbe9f558c11c752, status: revoked}
`))
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, key := range []string{"test", "test2", "another key"} {
		r, _ := p.Resolve(key, "")
		fmt.Printf("%s: tier %s, %v\n", key, r.Tier.Name(), r.Status)
	}
	// Output:
	// test: tier pro, active
	// test2: tier free, revoked
	// another key: tier free, active
}
