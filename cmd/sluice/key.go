package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/limiter/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// keyFlags name whom a command for operators is about: a key, or an organization.
type keyFlags struct{ key, name, hash, organization string }

// add defines the flags on cmd.
func (f *keyFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.key, "key", "", "the API key, or - to read it from standard input")
	cmd.Flags().StringVar(&f.name, "name", "", "find a key or an organization by its name (this flag ignores SLUICE_NAME)")
	cmd.Flags().StringVar(&f.hash, "hash", "", "find a key by the first 8 or more hex `digits` of its identity or SHA-256")
	cmd.Flags().StringVar(&f.organization, "organization", "", "select an organization's shared limits, by its `name` in the policy or its ID in your application")
}

// read returns a request for the key or organization that the flags of cmd name. It returns an error unless exactly one of --key,
// --name, --hash and --organization has a value. Variables count only if none of these is typed, and SLUICE_NAME never does: it
// names a node. For "--key -" it reads the standard input to its end. The flags must be parsed, and completeFlags must have run.
// Only a request for an organization has a Tier.
func (f *keyFlags) read(cmd *cobra.Command) (req *adminv1.InspectRequest, err error) {
	var typed, inherited []string
	for _, name := range []string{"key", "organization", "name", "hash"} {
		switch flag := cmd.Flags().Lookup(name); {
		case len(flag.Annotations[setByVariable]) == 0 && flag.Changed:
			typed = append(typed, name)
		case flag.Changed && name != "name":
			inherited = append(inherited, name)
		}
	}
	given := typed
	if len(given) == 0 {
		given = inherited
	}
	switch {
	case len(given) == 0:
		return nil, errors.New("--key: is missing: pass --key, --name, --hash or --organization")
	case len(given) > 1:
		return nil, fmt.Errorf("--%s: can't be combined with --%s: remove one of the two flags", given[1], given[0])
	case cmd.Flags().Lookup(given[0]).Value.String() == "":
		return nil, fmt.Errorf("--%s: is missing", given[0])
	case given[0] == "organization":
		return &adminv1.InspectRequest{Key: f.organization, Tier: policy.OrganizationTier}, nil
	case given[0] == "name":
		return &adminv1.InspectRequest{Name: f.name}, nil
	case given[0] == "hash":
		return &adminv1.InspectRequest{Hash: f.hash}, nil
	}
	req = &adminv1.InspectRequest{Key: f.key}
	if f.key == "-" {
		req.Key, err = readKey(cmd.InOrStdin())
	}
	return req, err
}

// textsValue is the value of a flag that may be given several times, each time with one text. A comma separates nothing,
// as keys may have some.
type textsValue []string

func (v *textsValue) Set(text string) error {
	*v = append(*v, text)
	return nil
}

func (v *textsValue) String() string { return strings.Join(*v, ", ") }

// Type is that of a flag with one text, which scripts may have known it as.
func (v *textsValue) Type() string { return "string" }
