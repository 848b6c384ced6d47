package client

import (
	"net/url"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
)

// timedDNS stands in for grpc's DNS resolver. It finds an address at once, and records when it was asked.
type timedDNS struct {
	*manual.Resolver
	asked chan time.Time
}

func (d timedDNS) Build(_ resolver.Target, cc resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	d.asked <- time.Now()
	return d, cc.UpdateState(resolver.State{Addresses: []resolver.Address{{Addr: "127.0.0.1:7070"}}})
}

// acceptingConn is a connection that accepts any addresses and never dials them.
type acceptingConn struct{ resolver.ClientConn }

func (acceptingConn) UpdateState(resolver.State) error { return nil }

// However often connections fail, the pause between lookups starts at one second and doubles up to five. After a calm
// period, the name is looked up at once.
func TestPausesBetweenLookups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dns := timedDNS{manual.NewBuilderWithScheme("dns"), make(chan time.Time, 10_000)}
		names := newNames()
		names.dns = dns
		begun := time.Now()
		r, err := names.Build(resolver.Target{URL: url.URL{Scheme: "dns", Path: "/sluice.test:7070"}}, acceptingConn{}, resolver.BuildOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		failUntil := func(end time.Duration) {
			for time.Since(begun) < end {
				r.ResolveNow(resolver.ResolveNowOptions{})
				time.Sleep(10 * time.Millisecond)
			}
		}
		failUntil(10 * time.Second) // leaves requests for the lookups at 12 s and 17 s
		time.Sleep(50 * time.Second)
		failUntil(64 * time.Second)
		synctest.Wait()
		var seconds []float64
		for len(dns.asked) > 0 {
			seconds = append(seconds, (<-dns.asked).Sub(begun).Seconds())
		}
		if want := []float64{0, 1, 3, 7, 12, 17, 60, 62}; !slices.Equal(seconds, want) {
			t.Errorf("the name was looked up after %v seconds, want %v", seconds, want)
		}
	})
}
