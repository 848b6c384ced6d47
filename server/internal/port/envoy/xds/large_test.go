package xds

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"

	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/server/envoyrules"
)

const routes = 20_000

// A loader makes rules of bytes, and returns all that a node keeps for them.
type loader func() (c *envoyrules.Config, more any)

// loaders returns two for the same rules, as Envoy Gateway makes them.
func loaders(t testing.TB) (byXDS, byFile loader) {
	resource, file := &rlsv3.RateLimitConfig{Domain: "default/eg/http"}, new(strings.Builder)
	file.WriteString("domain: default/eg/http\ndescriptors:\n")
	for i := range routes {
		route := fmt.Sprintf("httproute/default/shop-%d/rule/0/match/0/*", i)
		resource.Descriptors = append(resource.Descriptors, &rlsv3.RateLimitDescriptor{Key: route, Value: route, Descriptors: []*rlsv3.RateLimitDescriptor{
			{Key: "rule-0-match-0", RateLimit: &rlsv3.RateLimitPolicy{Unit: rlsv3.RateLimitUnit_DAY, RequestsPerUnit: 3}},
		}})
		fmt.Fprintf(file, "- key: %q\n  value: %[1]q\n  descriptors:\n  - key: rule-0-match-0\n    rate_limit: {unit: day, requests_per_unit: 3}\n", route)
	}
	data, err := (&Response{response(t, "1", resource)}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "eg.yaml")
	if err := os.WriteFile(path, []byte(file.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	checked := func(c *envoyrules.Config, err error) *envoyrules.Config {
		if err != nil || len(c.Rules()) != routes {
			t.Fatalf("not all rules are there: %v", err)
		}
		return c
	}
	return func() (*envoyrules.Config, any) {
			r, err := Decode(data)
			if err != nil {
				t.Fatal(err)
			}
			return checked(r.Rules(nil)), r
		}, func() (*envoyrules.Config, any) {
			return checked(envoyrules.Load(path, false)), nil
		}
}

// memory returns how many bytes load allocates, and how many of them stay.
func (load loader) memory() (allocated, kept float64) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	c, more := load()
	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive([]any{c, more, load})
	return float64(after.TotalAlloc - before.TotalAlloc), float64(after.HeapAlloc) - float64(before.HeapAlloc)
}

func TestManyRulesTakeAtMostTwiceTheMemoryOfFiles(t *testing.T) {
	shorttest.Skip(t)
	byXDS, byFile := loaders(t)
	allocated, kept := byXDS.memory()
	if ofFile, keptOfFile := byFile.memory(); allocated > 2*ofFile || kept > 2*keptOfFile {
		t.Errorf("by xDS %.0f bytes are allocated and %.0f kept, by a file %.0f and %.0f", allocated, kept, ofFile, keptOfFile)
	}
}

func BenchmarkManyRules(b *testing.B) {
	byXDS, byFile := loaders(b)
	for name, load := range map[string]loader{"xds": byXDS, "file": byFile} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				load()
			}
			_, kept := load.memory()
			b.ReportMetric(kept, "B-kept")
		})
	}
}
