package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/customer/policy"
)

// TierFlags say by which limits a key is decided: those of a tier, or those of --limit.
type TierFlags struct {
	tiers  TextsValue // the last counts, but for each
	limits []string
	Runs   uint32 // at a time, for --limit
}

// Add defines the flags on cmd, without --runs.
func (f *TierFlags) Add(cmd *cobra.Command) {
	cmd.Flags().Var(&f.tiers, "tier", "tier of the key; ignored if the policy or your application assigns a tier")
	cmd.Flags().StringSliceVar(&f.limits, "limit", nil, "per-request `limits` to use instead of a tier, such as 60/1m,1000/1h or '60/1m;tokens=9000/1m'. The policy's call_limits must allow them")
}

// Text returns what a call names as its tier: the last --tier, or --limit and --runs as in "=60/1m;5", or "" without either. It
// returns an error that names the flag if the limits are invalid, if both are given, or for --runs without --limit.
func (f *TierFlags) Text() (string, error) {
	tier := ""
	if len(f.tiers) > 0 {
		tier = f.tiers[len(f.tiers)-1]
	}
	switch {
	case len(f.limits) == 0 && f.Runs > 0:
		return "", errors.New("--runs: needs --limit, because a tier sets its own concurrency limit")
	case len(f.limits) == 0:
		return tier, nil
	case tier != "":
		return "", errors.New("--limit: can't be combined with --tier: remove one of the two flags")
	}
	text := "=" + strings.TrimPrefix(strings.Join(f.limits, ","), "=") // as calls have it
	if f.Runs > 0 {
		windows, meters, _ := strings.Cut(text, ";")
		text = fmt.Sprintf("%s;%d", windows, f.Runs) + TextUnless(meters == "", ";"+meters)
	}
	t, err := policy.ParseCallLimits(text)
	if err != nil {
		return "", fmt.Errorf("--limit: %w", err)
	}
	return t.Name(), nil
}

// Each returns what calls name as the tier for each of so many keys, in their order; "": the nodes choose. keys must be at least
// 1. Several keys need one --tier each or none at all, and no --limit: else the error names the flag.
func (f *TierFlags) Each(keys int) ([]string, error) {
	switch {
	case keys == 1:
		tier, err := f.Text()
		return []string{tier}, err
	case len(f.limits) > 0:
		return nil, errors.New("--limit: works only with one key. With several keys, pass each key's limits as --tier, such as --tier =60/1m")
	case len(f.tiers) == 0:
		return make([]string, keys), nil
	case len(f.tiers) != keys:
		return nil, fmt.Errorf("--tier: got %d for %d keys: pass one --tier per key, in the same order. Use \"\" to let the node choose a key's tier", len(f.tiers), keys)
	}
	return f.tiers, nil
}

// Rename makes an error about the tier one about --limit, if that was given. It changes and returns err.
func (f *TierFlags) Rename(err error) error {
	if e := InvalidField(err, "tier"); e != nil && len(f.limits) > 0 {
		e.Flag = "--limit"
	}
	return err
}
