package policycmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/envoyrules"
)

// New returns the command `sluice policy`, which only has subcommands.
func New() *cobra.Command {
	cmd := &cobra.Command{
		Use: "policy", Short: "Work with policy files",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return errors.New("policy needs a subcommand, check or hash, as in: sluice policy check policy.yaml")
			}
			return cmd.Help()
		},
	}
	cmd.AddCommand(newPolicyCheck(), newPolicyHash())
	return cmd
}

// newPolicyCheck returns the command `sluice policy check`.
func newPolicyCheck() *cobra.Command {
	var output cli.OutputFlag
	var envoyConfig, key string
	cmd := &cobra.Command{
		Use:   "check FILE",
		Short: "Validate a policy file and show its tiers",
		Long: `Check validates a policy file and shows the limits of each tier. If the file is invalid, check lists
each problem with its line number and exits with 2.

Add --key to see the limits of one API key, and whether each comes from its tier, its organization,
its lookup or its entry in the policy.

If the policy's key_lookup applies to that key, check sends the key's hash to your application and
shows the response. If the policy has a changes_url, check polls that feed too. It exits with 2 if a
request fails or the key's entry is invalid. Without --key, check never calls your application.

FILE can also be a configuration file or directory in the format of envoyproxy/ratelimit. To check
that such a configuration works together with a policy, pass the policy as FILE and the
configuration as --envoy-config.`,
		Example: `  sluice policy check policy.yaml
  sluice policy check policy.yaml -o json
  sluice policy check policy.yaml --key sk_live_abc
  sluice policy check policy.yaml --envoy-config ratelimit/config`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("policy check needs one file or folder, and got %d, as in: sluice policy check policy.yaml", len(args))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := output.Check(); err != nil {
				return err
			}
			if envoyConfig == "" && isEnvoyConfig(args[0]) {
				if f := cmd.Flags().Lookup("key"); f.Changed && f.Annotations[cli.SetByVariable] == nil {
					cmd.PrintErrln("sluice: --key is ignored, because it only works with a policy file, not with envoyproxy/ratelimit rules")
				}
				c, err := envoyrules.Load(args[0], false)
				if err != nil {
					return err
				}
				return output.Print(cmd.OutOrStdout(), envoyConfigToJSON(c), func(w io.Writer) { printEnvoyConfig(w, c) })
			}
			key, err := cli.KeyOfFlag(cmd, key)
			if err != nil {
				return err
			}
			if key == "" && cmd.Flags().Changed("key") {
				return errors.New("--key: is empty: if you passed a shell variable, check that it is set")
			}
			if err := checkListable(key); err != nil {
				return fmt.Errorf("--key: %w", err)
			}
			return Check(cmd.Context(), cmd.OutOrStdout(), output, args[0], envoyConfig, key)
		},
	}
	output.Add(cmd)
	cmd.Flags().StringVar(&envoyConfig, "envoy-config", "", "`file` or directory with envoyproxy/ratelimit rules to check together with the policy")
	cmd.Flags().StringVar(&key, "key", "", "show the tier and limits of this API key; - reads the key from standard input")
	return cmd
}

// Check writes to w what the policy file at path says, and the files of envoyproxy/ratelimit at envoyConfig, unless that is
// "". If key is not "", it also writes what the policy says of that API key. If a file is wrong, or the policy lists the key's
// hash with a line end, it writes nothing and returns the error. Warnings are no error. key is the raw key, not "-". The caller
// must have called output.check. A failed lookup is part of the output, and the error is then an cli.ExitError.
func Check(ctx context.Context, w io.Writer, output cli.OutputFlag, path, envoyConfig, key string) error {
	p, err := policy.Load(path)
	if err != nil {
		return err
	}
	out := policyToJSON(p)
	var ofKey checkedKey
	if key != "" {
		if ofKey, err = checkKey(ctx, p, key); err != nil {
			return err
		}
		out.Key = policyKeyToJSON(ofKey)
	}
	var c *envoyrules.Config
	if envoyConfig != "" {
		if c, err = envoyrules.Load(envoyConfig, p.Envoy().MergeDomains); err != nil {
			return err
		}
		if err := c.CheckCharges(p.Envoy().Charges, path); err != nil {
			return err
		}
		out.EnvoyConfig = new(envoyConfigToJSON(c))
		out.EnvoyConfig.WithPolicy = c.FingerprintWith(p.Fingerprint())
	}
	err = output.Print(w, out, func(w io.Writer) {
		if key != "" {
			printPolicyKey(w, ofKey)
			fmt.Fprintln(w)
		}
		printPolicy(w, p)
		if c != nil {
			fmt.Fprintln(w)
			printEnvoyConfig(w, c)
			fmt.Fprintf(w, "\ncombined fingerprint of the policy and the rules, which nodes compare: %s\n", out.EnvoyConfig.WithPolicy)
		}
	})
	if err == nil && (ofKey.lookup.failed() || ofKey.lookup.feedFailed()) {
		return cli.ExitError(cli.ExitFailed)
	}
	return err
}

// newPolicyHash returns the command `sluice policy hash`.
func newPolicyHash() *cobra.Command {
	return &cobra.Command{
		Use:   "hash",
		Short: "Print the SHA-256 of an API key from standard input, to list it in a policy",
		Long: `Hash reads an API key from standard input and prints its SHA-256. Put the result in the sha256 field
of an entry under keys in the policy.

The input must be the key alone. Hash fails if the key is in quotes, follows a prefix such as
"Bearer " or NAME=, or has an invisible character, because that hash would match no request.

Write an address as gateways and proxies count it: ip:203.0.113.7 for IPv4, or ip:2001:db8::/64 for
IPv6. Hash rejects other forms and ranges. If your own code sends such a key, use sha256sum.`,
		Example: `  printf %s "$API_KEY" | sluice policy hash`,
		Args:    cli.OnlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			key, err := cli.ReadKey(cmd.InOrStdin())
			if err != nil {
				return err
			}
			if err := checkListable(key); err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), policy.HashKey(key))
			return err
		},
	}
}

// checkListable returns an error for an address whose entry in a policy would match no gateway's request.
func checkListable(key string) error {
	if err := cli.CheckAddressKey(key); err != nil {
		return fmt.Errorf(`%w. If your own code really sends the key in this form, hash it with: printf %%s "$KEY" | sha256sum`, err)
	}
	return nil
}

// policyJSON is a policy as `policy check -o json` prints it.
type policyJSON struct {
	Fingerprint      string     `json:"fingerprint"`
	DefaultTier      string     `json:"default_tier,omitempty"`
	Tiers            []tierJSON `json:"tiers"`
	Keys             int        `json:"keys"`
	Overrides        int        `json:"overrides"`
	RequireKnownKeys bool       `json:"require_known_keys"`

	SuspendedOrganizations []string       `json:"suspended_organizations,omitempty"` // revoked ones too
	KeyLookup              *keyLookupJSON `json:"key_lookup,omitempty"`

	CallLimits  *callLimitsJSON  `json:"call_limits,omitempty"`  // nil: calls may not bring limits
	EnvoyConfig *envoyConfigJSON `json:"envoy_config,omitempty"` // nil: not asked for
	Key         *policyKeyJSON   `json:"key,omitempty"`          // nil: not asked for
	Warnings    []string         `json:"warnings,omitempty"`     // what is valid and probably a mistake
}

// callLimitsJSON are the largest limits that calls may bring.
type callLimitsJSON struct {
	limitJSON
	Concurrent uint32               `json:"concurrent"`
	Meters     map[string]limitJSON `json:"meters,omitzero"` // nil: any name, within the bounds above
}

// policyToJSON returns p as `policy check -o json` prints it. It has the number of keys in the directory, not the
// keys.
func policyToJSON(p *policy.Policy) policyJSON {
	out := policyJSON{Fingerprint: p.Fingerprint(), Keys: p.Keys(), Overrides: p.Overrides(), RequireKnownKeys: p.RequireKnownKeys(), Warnings: policyWarnings(p)}
	out.SuspendedOrganizations = suspendedOrganizations(p)
	out.KeyLookup = keyLookupToJSON(p.KeyLookup())
	if t := p.DefaultTier(); t != nil {
		out.DefaultTier = t.Name()
	}
	if most, ok := p.CallLimits(); ok {
		out.CallLimits = &callLimitsJSON{limitJSON{Limit: most.Limit, PerMS: most.Per.Milliseconds()}, most.Concurrent, nil}
		if bounds := p.MeterBounds(); bounds != nil {
			out.CallLimits.Meters = make(map[string]limitJSON)
			for name, w := range bounds {
				out.CallLimits.Meters[name] = limitToJSON(w, limiter.Kind{})
			}
		}
	}
	for _, t := range p.Tiers() {
		tier := tierToJSON(p, t)
		tier.AnyKey = p.AcceptsAnyKey(t.Name())
		out.Tiers = append(out.Tiers, tier)
	}
	return out
}

// suspendedOrganizations returns the names of the organizations in p that are not active.
func suspendedOrganizations(p *policy.Policy) (names []string) {
	for o := range p.AllOrganizations() {
		if o.Status != policy.Active {
			names = append(names, o.Name)
		}
	}
	return names
}

// printOrganizations writes which organizations of p are suspended.
func printOrganizations(w io.Writer, p *policy.Policy) {
	const maxShown = 10
	names := suspendedOrganizations(p)
	if len(names) > maxShown {
		names = append(names[:maxShown], fmt.Sprintf("and %d more", len(names)-maxShown))
	}
	if len(names) > 0 {
		fmt.Fprintf(w, "suspended or revoked organizations, whose keys are all denied: %s\n", strings.Join(names, ", "))
	}
}

// printPolicy writes a table of the tiers of p to w. Below it follow what happens to keys that the directory does not list, which
// limits calls may bring, warnings, and the fingerprint.
func printPolicy(w io.Writer, p *policy.Policy) {
	printTiers(w, p)
	unknown := "given the tier that the request names, or the default tier"
	switch {
	case p.RequireKnownKeys():
		unknown = "rejected"
	case p.DefaultTier() == nil:
		unknown = "given the tier that the request names (required, because there is no default_tier)"
	}
	switch l := p.KeyLookup(); {
	case l != nil && l.Prefixes == nil:
		unknown = "looked up"
	case l != nil:
		unknown = "looked up if they begin with " + strings.Join(l.Prefixes, " or ") + ", and otherwise " + unknown
	}
	fmt.Fprintf(w, "\n%d key%s listed, %d with custom limits; other keys are %s\n", p.Keys(), cli.TextUnless(p.Keys() == 1, "s"), p.Overrides(), unknown)
	printKeyLookup(w, p.KeyLookup())
	printOrganizations(w, p)
	if most, ok := p.CallLimits(); ok {
		fmt.Fprintf(w, "per-request limits can allow up to %d units, with windows of up to %v, and up to %d runs\n", most.Limit, limiter.FormatPeriod(most.Per), most.Concurrent)
	}
	bounds := p.MeterBounds()
	for _, name := range slices.Sorted(maps.Keys(bounds)) {
		fmt.Fprintf(w, "per-request limits can allow up to %d %s, with windows of up to %v\n", bounds[name].Limit, name, limiter.FormatPeriod(bounds[name].Per))
	}
	for _, warning := range policyWarnings(p) {
		fmt.Fprintf(w, "warning: %s\n", warning)
	}
	fmt.Fprintf(w, "fingerprint %s\n", p.Fingerprint())
}
