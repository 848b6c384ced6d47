package config

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/configfile/textfile"
	"github.com/overten/sluice/internal/configfile/yamlfile"
)

// namedFiles read the files that a configuration names, by their paths as it has them.
type namedFiles struct {
	policy      func(string) (*policy.Policy, error)
	upstreamKey func(string) (string, error)

	hadUpstreamKey bool // the configuration that is in use has one
}

// parseConfig returns the configuration in data, and its problems in the order of their lines. If there are problems,
// only LimitingOff of the Config may be used. open reads the files that it names. It sets the defaults, validates the result, and masks API keys
// in the problems.
func (d *decoder) parseConfig(data []byte, open namedFiles) (Config, []problem) {
	c := Default()
	if root := d.document(data); root != nil {
		d.config(&c, yamlfile.Root(root), open)
	}
	check := validator{&c}
	if len(d.Problems) == 0 {
		for _, p := range slices.Concat(check.problems(), check.customerProblems(open.hadUpstreamKey), check.unlistedPathProblems()) {
			d.Report(field{Line: d.line(p.Field), Path: p.Field}, "%s", p.Text)
		}
	}
	if kind, line := textfile.Kind(data); len(d.Problems) > 0 && kind != "" && kind != textfile.GatewayConfig {
		text := "this seems to be " + kind + ". See docs/sluice-gateway.md for the format of --config"
		if kind == textfile.Policy {
			text = "this seems to be a policy: pass the gateway's configuration to --config, and set its policy field to this file"
		}
		return c, []problem{{Line: line, Text: text}}
	}
	check.redact(d.Problems)
	slices.SortStableFunc(d.Problems, func(a, b problem) int { return cmp.Compare(a.Line, b.Line) })
	return c, d.Problems
}

// topFields are the fields at the top level of the file.
var topFields = []string{
	"limiter", "target_only", "fail", "allowance", "timeout", "lookup_timeout", "limiting", "policy", "key_prefixes", "key_from",
	"anonymous", "trusted_proxies", "cors", "responses", "refusals", "errors", "sync_ceiling", "memory", "upstream_key_file",
	"upstream_key_header", "upstream_proxy", "on_denial", "charge", "models", "routes",
}

// flagsNotFields are flags of the gateway that people look for in its file.
var flagsNotFields = []string{"upstream", "listen", "admin"}

// config stores the fields of root, which is the whole file, in c. c must have the defaults. It reports what it cannot read as
// problems of d, but does not validate c as a whole. open reads the policy and the upstream's key, if root names their files.
func (d *decoder) config(c *Config, root field, open namedFiles) {
	m, _ := d.Mapping(root, topFields...)
	for i, p := range d.Problems {
		if slices.Contains(flagsNotFields, p.Field) {
			d.Problems[i].Text = "is a flag of sluice gateway, not a field of this file: use --" + p.Field
		}
	}
	d.addresses(m.Get("limiter"), &c.Limiter)
	c.TargetOnly = d.Bool(m.Get("target_only"))
	if d.choice(m.Get("fail"), "closed", "open") {
		c.Fail = client.FailOpen
	}
	c.Allowance = d.allowance(m.Get("allowance"))
	d.duration(m.Get("timeout"), &c.Timeout)
	c.HasTimeout = m.Get("timeout").Given()
	d.duration(m.Get("lookup_timeout"), &c.LookupTimeout)
	c.LimitingOff = d.choice(m.Get("limiting"), "on", "off")
	d.duration(m.Get("sync_ceiling"), &c.SyncCeiling)
	d.memory(m.Get("memory"), &c.Memory)
	var file string
	if f := m.Get("policy"); d.text(f, &file) {
		if p, err := open.policy(file); err != nil {
			d.Report(f, "%v", err)
		} else {
			c.Policy = p
		}
	}
	if f := m.Get("upstream_key_file"); d.text(f, &file) {
		var err error
		if c.UpstreamKey, err = open.upstreamKey(file); err != nil {
			d.Report(f, "%v", err)
		}
	}
	d.text(m.Get("upstream_key_header"), &c.UpstreamKeyHeader)
	d.text(m.Get("upstream_proxy"), &c.UpstreamProxy)
	anonymous, _ := d.Mapping(m.Get("anonymous"), "tier")
	d.text(anonymous.Get("tier"), &c.Anonymous.Tier)
	c.KeyFrom = d.keyFrom(m.Get("key_from"))
	c.KeyPrefixes = d.keyPrefixes(m.Get("key_prefixes"), c)
	c.OnDenial = d.lockout(m.Get("on_denial"))
	c.Charge = d.charge(m.Get("charge"))
	d.cors(m.Get("cors"), &c.CORS)
	c.Responses = responseDecoder{d}.responses(m)
	c.Errors = d.errors(m.Get("errors"))
	proxies, _ := d.Items(m.Get("trusted_proxies"))
	for _, f := range proxies {
		c.TrustedProxies = append(c.TrustedProxies, d.network(f))
	}
	c.Models = d.models(m.Get("models"))
	c.Routes = routeDecoder{d}.routes(m.Get("routes"))
}

// allowance returns the rates in the mapping f, with defaults for those that it lacks, or nil if f is absent.
func (d *decoder) allowance(f field) *client.Allowance {
	if !f.Given() {
		return nil
	}
	m, _ := d.Mapping(f, "per_key", "total")
	var perKey, total uint32 = client.DefaultAllowancePerKey, client.DefaultAllowanceTotal
	d.number(m.Get("per_key"), maxAllowance, &perKey)
	d.number(m.Get("total"), maxAllowance, &total)
	return &client.Allowance{PerKey: int(perKey), Total: int(total)}
}

// addresses stores a text or a list of texts in *to, separated by commas. If f is absent, *to stays. An empty list, and an item
// that is empty or no text, are reported as problems of d. It does not check that the texts are addresses.
func (d *decoder) addresses(f field, to *string) {
	if !f.Given() || f.Value.Kind != yaml.SequenceNode {
		d.text(f, to)
	} else if all := d.texts(f, "must name at least one node"); len(all) > 0 {
		*to = strings.Join(all, ",")
	}
}

// choice returns true if f is the word other, and false if f is the word usual or absent. Any other value is reported as a
// problem of d, and gives false.
func (d *decoder) choice(f field, usual, other string) bool {
	word := usual
	if f.Given() && f.Value.Tag == "!!bool" {
		d.Report(f, "must be %s or %s, is %s", other, usual, f.Value.Value)
		return false
	}
	if d.text(f, &word); word != usual && word != other {
		d.Report(f, "must be %s or %s, is %q", other, usual, word)
	}
	return word == other
}

// cors sets c.Origins from the mapping f; to nil if f is absent. A missing or empty list of origins, and wrong types, are
// reported as problems of d. It does not check the form of the origins.
func (d *decoder) cors(f field, c *CORS) {
	m, ok := d.Mapping(f, "origins")
	if ok && !m.Get("origins").Given() {
		d.Report(f, `origins is required: list the origins that may call the API, or use ["*"]`)
	}
	c.Origins = d.texts(m.Get("origins"), `must list at least one origin, or "*" for all origins`)
}

// duration stores a duration, such as 50ms, in *to. If f is absent, *to stays. It also stays if f is no duration, which is
// reported as a problem. The range is not checked.
func (d *decoder) duration(f field, to *time.Duration) {
	if length, ok := d.Duration(f); ok {
		*to = length
	}
}

// network returns the network that the text f names: a CIDR such as 10.0.0.0/8, or a single address. Bits beyond the prefix are
// cleared. Any other value is reported as a problem of d, and the result must not be used then.
func (d *decoder) network(f field) netip.Prefix {
	var s string
	if !d.text(f, &s) {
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
		d.Report(f, "must be an IP address or a network such as 10.0.0.0/8, is %q", s)
	case p.Addr().Is4In6():
		d.Report(f, "must be written as an IPv4 network, is %q", s)
	}
	return p.Masked()
}
