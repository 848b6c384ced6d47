package admincmd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/keyname"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// alsoHelp is a paragraph in the help of the commands that have alsoFlags.
const alsoHelp = `To select a count of a gateway route's "also", pass the entry's tier as --also. Then pass one --by
for each part of the entry's "by", in the same order:
  - customer or key, which is the one that --key, --name, --hash or --organization names
    (for a request without an API key, pass its address, as in --key ip:203.0.113.7)
  - address=IP
  - route=PATTERN
  - path=VALUE, query=VALUE, header=VALUE or body=VALUE. If the request had no value, pass customer
    instead. With normalize, pass the value in lowercase and a number without leading zeros.
A monthly quota of a customer or key follows its billing day, as it does in the gateway.`

// alsoHint is for a count that is empty. Nodes can't tell that from flags that select no real count.
const alsoHint = "Check that --also and --by match the route's entry, and that the parts are in its order"

// alsoFlags select the count that an entry of a gateway route's also has for some values.
type alsoFlags struct {
	tier string
	by   cli.TextsValue

	// Set by read.
	owners     alsoOwners
	renewsOn   uint32 // the billing day that the count follows; 0: the 1st
	dayUnknown bool   // it follows an organization's, which neither a node nor the operator has named
}

func (f *alsoFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.tier, "also", "", "select a count of a gateway route's \"also\", by the entry's `tier`")
	cmd.Flags().Var(&f.by, "by", "one `part` of that entry, such as customer or path=42; repeat it for each part")
}

func (f *alsoFlags) isSet() bool { return f.tier != "" || len(f.by) > 0 }

// read returns a request for the count. It calls a node to find out who the customer is, and what
// the policy says about the address. givenDay is the billing day of an organization that no node knows, or 0.
func (f *alsoFlags) read(cmd *cobra.Command, subject *cli.KeyFlags, admin adminv1.AdminServiceClient, givenDay uint32) (*adminv1.InspectRequest, error) {
	if f.tier == "" {
		return nil, errors.New("--by: needs --also, with the tier of the route's entry")
	}
	var who customer
	var err error
	if slices.Contains(f.by, "customer") || slices.Contains(f.by, "key") {
		if who, err = findCustomer(cmd, subject, admin); err != nil {
			return nil, err
		}
	} else if name := subject.Typed(cmd); name != "" {
		return nil, fmt.Errorf("--%s: has no effect here: add --by customer or --by key if the entry has that part, or remove --%[1]s", name)
	}
	item := selectedItem{entry: route.Also{Tier: f.tier}}
	for _, text := range f.by {
		if err := item.addPart(text, who); err != nil {
			return nil, fmt.Errorf("--by: %w", err)
		}
	}
	if f.owners, err = item.findOwners(cmd.Context(), admin, who); err != nil {
		return nil, f.explain(err)
	}
	if f.owners.countedAs != "" { // its entry has the tier and the billing day
		return &adminv1.InspectRequest{Key: f.owners.countedAs, WithRecentDenials: true}, nil
	}
	req := &adminv1.InspectRequest{Key: item.entry.ItemKey(who.owner(), item.values), Tier: f.tier, WithRecentDenials: true}
	if f.renewsOn = uint32(item.entry.RenewsOn(who.owner(), item.values)); who.planUnknown {
		f.renewsOn, f.dayUnknown = givenDay, givenDay == 0
	}
	if f.renewsOn > 1 {
		req.Tier += fmt.Sprint("@", f.renewsOn)
	}
	return req, nil
}

// explain makes a node's error about the tier name the flag.
func (f *alsoFlags) explain(err error) error {
	if e := cli.InvalidField(err, "tier"); e != nil && f.isSet() {
		e.Flag = "--also"
	}
	return err
}

// A customer is whom the parts customer and key stand for.
type customer struct {
	organization string
	key          []byte // the SHA-256; empty for an organization itself
	address      string // the address's key, for a request without an API key

	keyDay, organizationDay uint32 // the billing days, or 0
	planUnknown             bool   // the nodes know neither the customer's tier nor its billing day

	verdict *adminv1.Verdict // about the key or the organization; nil if there is none
}

func (who customer) owner() *route.Owner {
	owner := &route.Owner{Organization: who.organization, Address: who.address}
	owner.KeyRenewsOn, owner.OrganizationRenewsOn = uint8(who.keyDay), uint8(who.organizationDay) //nolint:gosec // at most 31
	copy(owner.KeyHash[:], who.key)
	return owner
}

func findCustomer(cmd *cobra.Command, subject *cli.KeyFlags, admin adminv1.AdminServiceClient) (customer, error) {
	req, err := subject.Read(cmd)
	if err != nil {
		return customer{}, err
	}
	if req.GetTier() == policy.OrganizationTier {
		return findOrganization(cmd.Context(), admin, req.GetKey())
	}
	if keyname.IsAddress(req.GetKey()) {
		address, err := addressKeyOf(req.GetKey())
		return customer{address: address}, err
	}
	var who customer
	if req.GetKey() != "" {
		hash := sha256.Sum256([]byte(req.GetKey()))
		who.key = hash[:]
	} else if hash, _ := hex.DecodeString(req.GetHash()); len(hash) == sha256.Size {
		who.key = hash
	}
	req.AllowUnknownCounts = true
	resp, err := admin.Inspect(cmd.Context(), req)
	// Nodes don't know the SHA-256 of a key that is neither listed nor looked up. It has no organization.
	if err != nil && (who.key == nil || cli.InvalidField(err, "hash") == nil) {
		return who, cli.ExplainSubject(req.GetTier(), err)
	}
	who.organization, who.verdict = cmp.Or(resp.GetMemberOf(), resp.GetOrganization()), resp.GetVerdict()
	who.keyDay, who.organizationDay = resp.GetBillingDay(), resp.GetMemberOfBillingDay()
	if resp.GetOrganization() != "" {
		who.organizationDay = resp.GetBillingDay()
	}
	who.planUnknown = resp.GetLookedUp() && resp.GetStatus() == adminv1.KeyStatus_KEY_STATUS_UNSPECIFIED
	if who.key == nil {
		who.key, _ = hex.DecodeString(resp.GetSha256()) // empty if the nodes don't know it
	}
	return who, nil
}

func findOrganization(ctx context.Context, admin adminv1.AdminServiceClient, id string) (customer, error) {
	resp, err := admin.Inspect(ctx, &adminv1.InspectRequest{Key: id, Tier: policy.OrganizationTier})
	if err != nil && cli.InvalidField(err, "key") == nil { // the nodes need not know the organization
		return customer{}, err
	}
	return customer{
		organization: id, organizationDay: resp.GetBillingDay(), verdict: resp.GetVerdict(),
		planUnknown: resp.GetStatus() == adminv1.KeyStatus_KEY_STATUS_UNSPECIFIED,
	}, nil
}

// A selectedItem is an entry of a route's also, and a value for each of its parts.
type selectedItem struct {
	entry  route.Also
	values []string
}

// addPart adds what one --by says. The error doesn't repeat the text, which may be a key by mistake.
func (s *selectedItem) addPart(text string, who customer) (err error) {
	name, value, hasValue := strings.Cut(text, "=")
	switch kind := route.PartKind(name); {
	case (kind == route.ByCustomer || kind == route.ByKey) && !hasValue:
		if who.address == "" && len(who.key) != sha256.Size && (kind == route.ByKey || who.organization == "") {
			return errors.New("this count belongs to one API key: pass that key as --key")
		}
	case kind == route.ByAddress:
		value, err = addressKeyOf(value)
	case value == "" || !slices.Contains([]route.PartKind{route.ByRoute, route.ByPath, route.ByQuery, route.ByHeader, route.ByBody}, kind):
		return errors.New("must be customer, key, address=IP, route=PATTERN, path=VALUE, query=VALUE, header=VALUE or body=VALUE")
	}
	s.entry.By, s.values = append(s.entry.By, route.Part{Kind: route.PartKind(name)}), append(s.values, value)
	return err
}

// address returns the value of the last part that is an address, or "".
func (s *selectedItem) address() string {
	for i, part := range slices.Backward(s.entry.By) {
		if part.Kind == route.ByAddress {
			return s.values[i]
		}
	}
	return ""
}

// addressKeyOf returns the key under which gateways count an address, which may be written as a key already.
func addressKeyOf(value string) (string, error) {
	address, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(value, keyname.AddressPrefix), "/64"))
	if err != nil {
		return "", errors.New("the address must be an IP address, as in --by address=203.0.113.7 or --key ip:203.0.113.7")
	}
	return keyname.AddressKey(address.WithZone("")), nil
}
