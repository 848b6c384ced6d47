package gateway

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/textfile"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/policy"
)

// parseConfig returns the configuration in data, and its problems in the order of their lines. If there are problems,
// the Config must not be used. open must return the policy for the path that the configuration names.
func parseConfig(data []byte, open func(string) (*policy.Policy, error)) (Config, []problem) {
	d := decoder{lines: map[string]int{}}
	c := DefaultConfig()
	if root := d.document(data); root != nil {
		d.config(&c, root, open)
	}
	if len(d.problems) == 0 {
		for _, p := range c.problems() {
			p.line = d.line(p.field)
			d.problems = append(d.problems, p)
		}
	}
	if kind, line := textfile.Kind(data); len(d.problems) > 0 && kind != "" && kind != textfile.GatewayConfig {
		text := "this seems to be " + kind + ": docs/sluice-gateway.md explains what --config takes"
		if kind == textfile.Policy {
			text = "this seems to be a policy: the file of --config names it in its field policy"
		}
		return c, []problem{{line: line, text: text}}
	}
	c.redact(d.problems)
	slices.SortStableFunc(d.problems, func(a, b problem) int { return cmp.Compare(a.line, b.line) })
	return c, d.problems
}

// config stores the fields of root, which is the whole file, in c. c must have the defaults.
func (d *decoder) config(c *Config, root *yaml.Node, open func(string) (*policy.Policy, error)) {
	f := d.fields(root, "", "limiter", "fail", "timeout", "policy", "key_prefixes", "anonymous", "trusted_proxies", "cors", "refusals", "sync_ceiling", "routes")
	d.addresses(f["limiter"], "limiter", &c.Limiter)
	d.failPolicy(f, &c.Fail)
	d.duration(f, "timeout", &c.Timeout)
	d.duration(f, "sync_ceiling", &c.SyncCeiling)
	var file string
	if d.text(f, "policy", &file) {
		if p, err := open(file); err != nil {
			d.report("policy", "%v", err)
		} else {
			c.Policy = p
		}
	}
	if n := f["anonymous"]; n != nil {
		d.text(d.fields(n, "anonymous", "tier"), "anonymous.tier", &c.Anonymous.Tier)
	}
	if n := f["key_prefixes"]; n != nil {
		c.KeyPrefixes = d.texts(n, "key_prefixes")
	}
	d.cors(f["cors"], &c.CORS)
	d.refusals(f["refusals"], c)
	for i, n := range d.items(f["trusted_proxies"], "trusted_proxies") {
		at := index("trusted_proxies", i)
		c.TrustedProxies = append(c.TrustedProxies, d.network(n, at))
	}
	for i, n := range d.items(f["routes"], "routes") {
		c.Routes = append(c.Routes, d.route(n, index("routes", i)))
	}
}

// addresses stores the addresses of n in *to, separated by commas. n may be a text or a list of texts. If n is nil,
// *to stays as it is.
func (d *decoder) addresses(n *yaml.Node, at string, to *string) {
	if n == nil || n.Kind != yaml.SequenceNode {
		d.text(map[string]*yaml.Node{at: n}, at, to)
		return
	}
	if len(n.Content) == 0 {
		d.report(at, "must name at least one node")
		return
	}
	*to = strings.Join(d.texts(n, at), ",")
}

// route returns the route that the mapping n describes.
func (d *decoder) route(n *yaml.Node, at string) Route {
	var r Route
	f := d.fields(n, at, "pattern", "run", "tiers", "public", "unlimited", "cost", "cost_header")
	if f != nil && f[at+".pattern"] == nil {
		d.report(at, "pattern is required")
	}
	d.text(f, at+".pattern", &r.Pattern)
	d.boolean(f, at+".run", &r.Run)
	d.boolean(f, at+".public", &r.Public)
	d.boolean(f, at+".unlimited", &r.Unlimited)
	d.number(f, at+".cost", int64(limiter.MaxCost), &r.Cost)
	d.text(f, at+".cost_header", &r.CostHeader)
	if tiers := f[at+".tiers"]; tiers != nil {
		r.Tiers = d.texts(tiers, at+".tiers")
		if tiers.Kind == yaml.SequenceNode && len(r.Tiers) == 0 {
			d.report(at+".tiers", "must name at least one tier; leave it out to allow all")
		}
	}
	return r
}

// cors stores the fields of the mapping n in c. If n is nil, c stays as it is.
func (d *decoder) cors(n *yaml.Node, c *CORS) {
	if n == nil {
		return
	}
	f := d.fields(n, "cors", "origins")
	if f == nil {
		return
	}
	origins := f["cors.origins"]
	if origins == nil {
		d.report("cors", "origins is required: the pages that may call the API, or [\"*\"]")
		return
	}
	c.Origins = d.texts(origins, "cors.origins")
	if origins.Kind == yaml.SequenceNode && len(c.Origins) == 0 {
		d.report("cors.origins", "must name at least one origin, or \"*\" for all pages")
	}
}

// refusals stores the refusals of the mapping n in c. Its fields are the codes of the contract's errors. If n is nil,
// c stays as it is.
func (d *decoder) refusals(n *yaml.Node, c *Config) {
	if n == nil {
		return
	}
	var codes []string
	for _, entry := range contract.Catalogue() {
		codes = append(codes, string(entry.Code))
	}
	f := d.fields(n, "refusals", codes...)
	for _, code := range codes {
		at := join("refusals", code)
		if f[at] == nil {
			continue
		}
		var own Refusal
		parts := d.fields(f[at], at, "message", "body", "type")
		d.text(parts, at+".message", &own.Message)
		d.text(parts, at+".body", &own.Body)
		d.text(parts, at+".type", &own.Type)
		if c.Refusals == nil {
			c.Refusals = map[contract.Code]Refusal{}
		}
		c.Refusals[contract.Code(code)] = own
	}
}

// failPolicy stores the value of the field fail, open or closed, in *p. If the field is missing or invalid, *p stays
// as it is. An invalid value is also a problem.
func (d *decoder) failPolicy(f map[string]*yaml.Node, p *client.Policy) {
	var name string
	if !d.text(f, "fail", &name) {
		return
	}
	switch name {
	case client.FailOpen.String():
		*p = client.FailOpen
	case client.FailClosed.String():
		*p = client.FailClosed
	default:
		d.report("fail", "must be open or closed, is %q", name)
	}
}

// duration stores the value of the field f[at], such as 50ms, in *to. If the field is missing or invalid, *to stays
// as it is. An invalid value is also a problem.
func (d *decoder) duration(f map[string]*yaml.Node, at string, to *time.Duration) {
	n := f[at]
	if n == nil {
		return
	}
	v, ok := policy.ParsePeriod(n.Value)
	if n.Kind != yaml.ScalarNode || !ok {
		d.report(at, "must be a duration with its unit, such as 50ms or 300s")
		return
	}
	*to = v
}

// network returns the network that the text n names: a CIDR such as 10.0.0.0/8, or a single address. After a problem
// the result is not valid or not meaningful.
func (d *decoder) network(n *yaml.Node, at string) netip.Prefix {
	var s string
	if !d.text(map[string]*yaml.Node{at: n}, at, &s) {
		return netip.Prefix{}
	}
	p, err := netip.ParsePrefix(s)
	if err != nil && !strings.Contains(s, "/") {
		var a netip.Addr
		if a, err = netip.ParseAddr(s); err == nil {
			p, err = a.Prefix(a.BitLen())
		}
	}
	switch {
	case err != nil:
		d.report(at, "must be a network such as 10.0.0.0/8, or an address; is %q", s)
	case p.Addr().Is4In6():
		d.report(at, "must be written as an IPv4 network, is %q", s)
	}
	return p.Masked()
}
