package envoyrules_test

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/overten/sluice/server/envoyrules"
)

type (
	xdsDescriptor = rlsv3.RateLimitDescriptor
	xdsDomain     = rlsv3.RateLimitConfig
)

const xdsRoute = "httproute/team-7f3a9c/checkout-service-production/rule/0/match/0/*"

// named returns the descriptor for key=value, or for a key alone. With a limit above 0 it has so many requests a day.
func named(name string, limit uint32, below ...*xdsDescriptor) *xdsDescriptor {
	key, value, _ := strings.Cut(name, "=")
	d := &xdsDescriptor{Key: key, Value: value, Descriptors: below}
	if limit > 0 {
		d.RateLimit = &rlsv3.RateLimitPolicy{RequestsPerUnit: limit, Unit: rlsv3.RateLimitUnit_DAY}
	}
	return d
}

func routeWith(below ...*xdsDescriptor) *xdsDescriptor {
	return named(xdsRoute+"="+xdsRoute, 0, below...)
}

func fromXDS(old *envoyrules.Config, all ...*xdsDescriptor) (*envoyrules.Config, error) {
	return envoyrules.FromXDS(old, []*xdsDomain{{Domain: "default/eg/http", Descriptors: all}})
}

// limitFor returns the limit for entries as key=value, 0 if there is none.
func limitFor(c *envoyrules.Config, entries ...string) uint32 {
	var all []envoyrules.Entry
	for _, e := range entries {
		key, value, _ := strings.Cut(e, "=")
		all = append(all, envoyrules.Entry{Key: key, Value: value})
	}
	if r := c.Find("default/eg/http", all); r != nil {
		return r.Limit
	}
	return 0
}

func TestXDSMeansTheSameInAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var shuffle func([]*xdsDescriptor)
	shuffle = func(all []*xdsDescriptor) {
		random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		for _, d := range all {
			shuffle(d.GetDescriptors())
		}
	}
	all := []*xdsDomain{{Domain: "other", Descriptors: []*xdsDescriptor{named("a", 1)}}, {Domain: "default/eg/http", Descriptors: []*xdsDescriptor{
		named("path=/a*", 1), named("path=/a/b*", 2), routeWith(named("twice", 9), named("x", 3)), routeWith(named("twice", 4)), named("free", 0),
	}}}
	first, firstErr := envoyrules.FromXDS(nil, all)
	for range 20 {
		all[0], all[1] = all[1], all[0]
		shuffle(all[0].GetDescriptors())
		c, err := envoyrules.FromXDS(nil, all)
		if c.Fingerprint() != first.Fingerprint() || err == nil || err.Error() != firstErr.Error() {
			t.Fatalf("%s and %v, at first %s and %v", c.Fingerprint(), err, first.Fingerprint(), firstErr)
		}
		if longer, stricter := limitFor(c, "path=/a/b/c"), limitFor(c, xdsRoute+"="+xdsRoute, "twice=1"); longer != 2 || stricter != 4 {
			t.Fatalf("of two wildcards %d counts, and of two limits %d", longer, stricter)
		}
	}
}

func TestTheFingerprintByXDSHasDescriptorsWithoutLimits(t *testing.T) {
	all, _ := fromXDS(nil, named("user", 5))
	butAnn, _ := fromXDS(nil, named("user", 5), named("user=ann", 0))
	if all.Fingerprint() == butAnn.Fingerprint() {
		t.Error("nobody would notice that ann is not limited any more")
	}
}

func TestTheStarInARouteIsNoWildcard(t *testing.T) {
	c, _ := fromXDS(nil, routeWith(named("user", 5)))
	other := strings.TrimSuffix(xdsRoute, "*") + "www_example_com"
	if own, others := limitFor(c, xdsRoute+"="+xdsRoute, "user=a"), limitFor(c, other+"="+other, "user=a"); own != 5 || others != 0 {
		t.Errorf("the route has the limit %d, and another one %d", own, others)
	}
}

func TestDescriptorsOfOneNameAreMerged(t *testing.T) {
	const net = "masked_remote_address=10.0.0.0/8"
	c, err := fromXDS(nil, named(net, 0, named("remote_address", 1)), named(net, 3), named(net, 3))
	if each, all := limitFor(c, net, "remote_address=10.0.0.1"), limitFor(c, net); err != nil || each != 1 || all != 3 {
		t.Errorf("each address has %d, and all have %d: %v", each, all, err)
	}
}

func TestAMistakeByXDSCostsItsRule(t *testing.T) {
	const secret = "Zx81kQ0pLm3vB7nR2tY9"
	unit := func(u rlsv3.RateLimitUnit) *xdsDescriptor {
		d := named("token="+secret, 9)
		d.RateLimit.Unit = u
		return d
	}
	deep := named("a", 1)
	for range 100 {
		deep = named("a", 0, deep)
	}
	old, _ := fromXDS(nil, routeWith(named("token="+secret, 5)), named("gone", 1))
	for want, wrong := range map[string][]*xdsDescriptor{
		" > token=…: unit: is required":            {unit(rlsv3.RateLimitUnit_UNKNOWN)},
		` > token=…: unit: is "42", must be`:       {unit(42)},
		" > token=…: has several different limits": {named("token="+secret, 1), named("token="+secret, 2)},
		": descriptors: a descriptor has no key":   {named("token="+secret, 5), named("=x", 1)},
		" > a > a":                                 {named("token="+secret, 5), deep},
		" > …: unit: is required":                  {named("token="+secret, 5), {Key: "x-" + secret, RateLimit: new(rlsv3.RateLimitPolicy)}},
	} {
		c, err := fromXDS(old, routeWith(wrong...), named("other", 7))
		if e := new(envoyrules.Error); !errors.As(err, &e) || !strings.HasPrefix(err.Error(), "domain default/eg/http > "+xdsRoute+want) || strings.Contains(err.Error(), secret) {
			t.Fatalf("the error is %v, and should have %q", err, want)
		}
		if kept, other, gone := limitFor(c, xdsRoute+"="+xdsRoute, "token="+secret), limitFor(c, "other=1"), limitFor(c, "gone=1"); kept != 5 || other != 7 || gone != 0 {
			t.Errorf("%s: the old rule has %d, a new one %d, and one that is gone %d", want, kept, other, gone)
		}
	}
}

func TestAWrongDomainCostsTheResponse(t *testing.T) {
	for want, all := range map[string][]*xdsDomain{
		"a resource has no domain":          {{Domain: "a"}, {}},
		`two resources have the domain "a"`: {{Domain: "a"}, {Domain: "b"}, {Domain: "a"}},
	} {
		if c, err := envoyrules.FromXDS(nil, all); c != nil || err == nil || err.Error() != want {
			t.Errorf("%v and %v, want %s", c, err, want)
		}
	}
}

func TestAllFieldsComeByXDS(t *testing.T) {
	c, err := fromXDS(nil, &xdsDescriptor{
		Key: "user", ShadowMode: true, QuotaMode: true, DetailedMetric: true,
		Metadata:  &structpb.Struct{Fields: map[string]*structpb.Value{"model": structpb.NewStringValue("large")}},
		RateLimit: &rlsv3.RateLimitPolicy{Unit: rlsv3.RateLimitUnit_YEAR, RequestsPerUnit: 5, Name: "a", Replaces: []*rlsv3.RateLimitReplace{{Name: "b"}}},
	}, &xdsDescriptor{Key: "ip", RateLimit: &rlsv3.RateLimitPolicy{Unlimited: true, Name: "b"}})
	if err != nil {
		t.Fatal(err)
	}
	r := c.Rule("default/eg/http", "user")
	if !r.Shadow || !r.Quota || !r.LabelVaries() || r.Metadata["model"] != "large" || r.Unit != envoyrules.Year || r.Replaces[0] != "b" || !c.Rule("default/eg/http", "ip").Unlimited {
		t.Errorf("%+v", r)
	}
	if w := c.Warnings(); len(w) != 1 || !strings.HasPrefix(w[0].String(), "domain default/eg/http > user: unit: the period is shortened to 30 days") {
		t.Errorf("warnings: %v", w)
	}
}
