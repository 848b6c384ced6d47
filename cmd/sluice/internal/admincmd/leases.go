package admincmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// leasesJSON are leases as `leases -o json` prints them, named as in the API.
type leasesJSON struct {
	Leases []leaseJSON `json:"leases"`
	More   bool        `json:"more"` // there are others
}

// NewLeases returns the command `sluice leases`.
func NewLeases() *cobra.Command {
	var (
		flags cli.NodeFlags
		limit uint32
	)
	cmd := &cobra.Command{
		Use:   "leases",
		Short: "List in-flight runs and reservations",
		Long: `Leases lists the in-flight runs and the reservations of all keys, oldest first. If a lease is older
than your longest job, the client may have forgotten to release it.

Each key is shown by its identity, which is the hash that nodes use for the key. The key's name from
the policy or from your application is shown too. To see the leases of one key, including the meter
units that they reserve, use sluice inspect.

If a key has no limits of its own, its leases are listed under its organization. Two keys can use
the same run ID, so an organization can have several leases with that ID.`,
		Example: `  sluice leases
  sluice leases --limit 5 --admin 10.0.0.2:7090 -o json`,
		Args: cli.OnlyFlags,
		RunE: flags.WithAdmin(func(cmd *cobra.Command, _ []string, admin adminv1.AdminServiceClient) error {
			resp, err := admin.ListLeases(cmd.Context(), &adminv1.ListLeasesRequest{Limit: limit})
			if err != nil {
				return err
			}
			out := leasesJSON{Leases: []leaseJSON{}, More: resp.GetMore()}
			for _, l := range resp.GetLeases() {
				of := leaseOf(l)
				of.Identity, of.ownerJSON = l.GetIdentity(), ownerOf(l)
				out.Leases = append(out.Leases, of)
			}
			return flags.Output.Print(cmd.OutOrStdout(), out, out.print)
		}),
	}
	flags.AddForOperators(cmd)
	cmd.Flags().Uint32Var(&limit, "limit", 1000, "how many leases to show, 1 to 10000")
	return cmd
}

// print writes leases of several keys to w as text.
func (all leasesJSON) print(w io.Writer) {
	if len(all.Leases) == 0 {
		fmt.Fprintln(w, "no in-flight runs or reservations")
	}
	printLeaseTable(w, "", all.Leases)
	if all.More {
		fmt.Fprintln(w, "\nthere are more leases: raise --limit to show them")
	}
}

// printLeaseTable writes a table of leases with indent before each line, if there are any. If the first lease has an Identity,
// the key's identity takes the place of the request id. Columns for the owner's name and for units are there only if a lease has
// some.
func printLeaseTable(w io.Writer, indent string, leases []leaseJSON) {
	if len(leases) == 0 {
		return
	}
	units := slices.ContainsFunc(leases, func(l leaseJSON) bool { return l.RequestCost > 0 || l.WithoutSlot })
	of := "request"
	if leases[0].Identity != "" {
		of = "key's identity"
	}
	rows := [][]string{{"run", "task", of, "tier", "age", "expires in"}}
	if units {
		rows[0] = append(rows[0], "holds")
	}
	var owners []ownerJSON
	for _, l := range leases {
		owners = append(owners, l.ownerJSON)
		of := cmp.Or(l.Identity, cli.Quoted(l.RequestID))
		row := []string{cli.Quoted(l.RunID), cli.Quoted(l.TaskID), of, l.Tier, health.Brief(cli.Millis(l.AgeMS)), health.Wait(cli.Millis(l.ExpiresInMS))}
		if units {
			row = append(row, l.holds())
		}
		rows = append(rows, row)
	}
	addNames(rows, 2, owners)
	cli.PrintTable(w, indent, rows)
}

// holds returns what the lease holds, for a table: "run", "run, 5 units", "5 units", or "meters" if it has neither a slot nor
// units of the tier.
func (l *leaseJSON) holds() string {
	switch {
	case l.WithoutSlot && l.RequestCost == 0:
		return "meters"
	case l.WithoutSlot:
		return fmt.Sprintf("%d units", l.RequestCost)
	case l.RequestCost > 0:
		return fmt.Sprintf("run, %d units", l.RequestCost)
	}
	return "run"
}
