package config

import (
	"errors"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
)

// For any content of the file, parseConfig returns a valid Config or problems.
func FuzzParseConfig(f *testing.F) {
	for _, s := range []string{
		"", "limiter: h:1\nfail: open\ntimeout: 20ms\n", "policy: p\nanonymous: {tier: pro}\n", "trusted_proxies: [10.0.0.0/8, '::1']\nsync_ceiling: 1m",
		"routes:\n- {pattern: POST /x, run: true}\n- pattern: /{a}/x\n- {pattern: 'GET /{$}', public: true}\n- {pattern: /y, tiers: [free, pro]}",
		"a: &a [*a]", "? [a]\n: b", "fail: !!binary aGk=", "routes: {0: 1}", "x: {<<: [{a: 1}]}", "---\n...\n---\n", "\xef\xbb\xbffail: open",
		"routes:\n- {pattern: 'GET  /x'}\n- {pattern: \"/\\t\"}",
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		c, problems := newDecoder().parseConfig(data, namedFiles{func(name string) (*policy.Policy, error) {
			if name == "p" {
				return policy.Default(), nil
			}
			return nil, errors.New("no such file")
		}, func(name string) (string, error) { return parseUpstreamKey([]byte(name)) }, false})
		if len(problems) == 0 {
			if err := c.Validate(); err != nil {
				t.Fatalf("accepted, but %v", err)
			}
			return
		}
		for _, p := range problems {
			if p.Text == "" || p.Line < 0 || p.Line > strings.Count(string(data), "\n")+strings.Count(string(data), "\r")+2 {
				t.Fatalf("problem %+v", p)
			}
		}
	})
}
