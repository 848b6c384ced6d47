package envoyrules

import (
	"os"
	"testing"
)

// Whatever is in a file, it is read or refused, and then any request finds its rule or none.
func FuzzParse(f *testing.F) {
	shop, err := os.ReadFile("testdata/shop.yaml")
	if err != nil {
		f.Fatal(err)
	}
	old, err := parseAfter(nil, []File{{"a.yaml", shop}}, true)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(shop, "path", "/cart/1/items")
	f.Add([]byte("domain: d\ndescriptors:\n  - &a {key: a, value: '*b*', share_threshold: true, rate_limit: {unit: day}}\n  - {<<: [*a], key: c}\n"), "a", "xbx")
	f.Fuzz(func(t *testing.T, text []byte, key, value string) {
		c, _ := parseAfter(old, []File{{"a.yaml", text}}, true)
		if c == nil {
			return
		}
		entries := []Entry{{key, value}, {key, value}}
		for _, domain := range c.Domains() {
			for n := range len(entries) + 1 {
				r := c.Find(domain, entries[:n])
				if r == nil {
					continue
				}
				if label, _ := r.Label(entries[:n], func(string) string { return "hidden" }); label == "" || len(AppendHistory(nil, domain, r, r.Unit, entries[:n])) == 0 {
					t.Errorf("%s has no name", r.Path)
				}
				if r.Limit > 0 && !r.Unlimited {
					if _, err := Tier(r.Limit, r.Unit); err != nil {
						t.Error(err)
					}
				}
			}
		}
	})
}
