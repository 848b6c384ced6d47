package envoy

import (
	"runtime"
	"slices"
	"strings"
	"testing"

	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
)

func TestRepeatedHeadersAreJoinedOnce(t *testing.T) {
	const times = 20_000
	header := &envoyv1.RawHeader{Key: []byte("x-api-key"), RawValue: []byte("a")}
	request := &envoyv1.HttpRequest{HeaderMap: &envoyv1.HeaderMap{Headers: slices.Repeat([]*envoyv1.RawHeader{header}, times)}}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	headers := headersOf(request)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 20<<20 {
		t.Errorf("%d MiB were allocated", allocated>>20)
	}
	if got := headers["x-api-key"]; got != strings.Repeat("a,", times-1)+"a" {
		t.Errorf("the header has %d bytes", len(got))
	}
}
