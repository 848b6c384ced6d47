package policycmd

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/configfile/textfile"
	"github.com/overten/sluice/server/envoyrules"
)

// isEnvoyConfig reports whether path is any folder, or a regular file whose content looks like rules of envoyproxy/ratelimit. It
// does not validate them. It returns false for a pipe, which it leaves unread, and for what it cannot find or read.
func isEnvoyConfig(path string) bool {
	info, err := os.Stat(path)
	if err != nil || info.IsDir() {
		return err == nil
	}
	if !info.Mode().IsRegular() { // a pipe can be read only once
		return false
	}
	text, err := textfile.Read(path, policy.MaxFileSize)
	kind, _ := textfile.Kind(text)
	return err == nil && kind == textfile.RateLimit
}

// printEnvoyConfig writes a table of the rules of c to w, and warnings below it.
func printEnvoyConfig(w io.Writer, c *envoyrules.Config) {
	rows := [][]string{{"domain", "rule", "limit", "mode"}}
	for _, r := range c.Rules() {
		rows = append(rows, []string{r.Domain, r.Path, limitText(r), strings.Join(modes(r), ", ")})
	}
	cli.PrintTable(w, "", rows)
	fmt.Fprintf(w, "\ndomains: %d, rules: %d\nfingerprint %s\n", len(c.Domains()), len(c.Rules()), c.Fingerprint())
	for _, warning := range c.Warnings() {
		fmt.Fprintf(w, "warning: %v\n", warning)
	}
}

// limitText returns the limit of a rule as people write it.
func limitText(r *envoyrules.Rule) string {
	if r.Unlimited {
		return "none"
	}
	return fmt.Sprintf("%d per %v", r.Limit, r.Unit)
}

// modes returns a short text for each way in which r differs from a plain rule that refuses what is above its limit, such as
// "shadow" or "quota". It returns nil for a plain rule.
func modes(r *envoyrules.Rule) (all []string) {
	if r.Unit.Shortened() {
		all = append(all, "sliding 30 days")
	}
	if r.Shadow {
		all = append(all, "shadow")
	}
	if r.Quota {
		all = append(all, "quota")
	}
	if len(r.Replaces) > 0 {
		all = append(all, "replaces "+strings.Join(r.Replaces, ", "))
	}
	return all
}

// envoyConfigJSON is a configuration of envoyproxy/ratelimit as `policy check -o json` prints it.
type envoyConfigJSON struct {
	Fingerprint string          `json:"fingerprint"`
	WithPolicy  string          `json:"fingerprint_with_policy,omitempty"` // what nodes with both compare
	Domains     int             `json:"domains"`
	Rules       []envoyRuleJSON `json:"rules"`
	Warnings    []string        `json:"warnings,omitempty"`
}

// envoyRuleJSON is a rule of an envoyConfigJSON. An unlimited one has no unit.
type envoyRuleJSON struct {
	Domain     string   `json:"domain"`
	Rule       string   `json:"rule"`
	Limit      uint32   `json:"limit"`
	Unit       string   `json:"unit,omitempty"`
	Multiplier uint32   `json:"unit_multiplier,omitempty"` // 0: 1
	Shadow     bool     `json:"shadow,omitempty"`
	Quota      bool     `json:"quota,omitempty"`
	Replaces   []string `json:"replaces,omitempty"`
}

// envoyConfigToJSON returns c as `policy check -o json` prints it. It leaves WithPolicy empty, for a caller that has a policy
// too.
func envoyConfigToJSON(c *envoyrules.Config) envoyConfigJSON {
	out := envoyConfigJSON{Fingerprint: c.Fingerprint(), Domains: len(c.Domains()), Rules: []envoyRuleJSON{}}
	for _, r := range c.Rules() {
		rule := envoyRuleJSON{Domain: r.Domain, Rule: r.Path, Limit: r.Limit, Shadow: r.Shadow, Quota: r.Quota, Replaces: r.Replaces}
		if !r.Unlimited {
			rule.Unit = r.Unit.Base().String()
		}
		if times := r.Unit.Multiplier(); times > 1 {
			rule.Multiplier = times
		}
		out.Rules = append(out.Rules, rule)
	}
	for _, w := range c.Warnings() {
		out.Warnings = append(out.Warnings, w.String())
	}
	return out
}
