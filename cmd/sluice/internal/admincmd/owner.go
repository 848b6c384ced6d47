package admincmd

import (
	"cmp"
	"slices"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

// ownerJSON says whose a key is, or which organization it is, as -o json prints it.
type ownerJSON struct {
	Name         string `json:"name,omitempty"`         // that the policy or the application gives it
	Organization string `json:"organization,omitempty"` // its name in the policy, or its id in the application; "": it is a key
}

// ownerOf returns what a message of a node says of that.
func ownerOf(m interface {
	GetName() string
	GetOrganization() string
},
) ownerJSON {
	return ownerJSON{m.GetName(), m.GetOrganization()}
}

// label returns the name for people, or "" if there is none.
func (o ownerJSON) label() string {
	return cmp.Or(o.Name, o.Organization) + cli.TextUnless(o.Organization == "", " (organization)")
}

// shortHash returns as much of a hash as tables show. It is enough for --hash.
func shortHash(digits string) string { return digits[:min(12, len(digits))] }

// addNames inserts a column of names into rows, in place, unless no owner has a name. rows[0] is the
// heading, and owners has one entry for each further row. at is the index of the column of identities. The names take that index,
// so later columns move right by one. The identities are cut to 12 digits, under the heading "identity".
func addNames(rows [][]string, at int, owners []ownerJSON) {
	if !slices.ContainsFunc(owners, func(o ownerJSON) bool { return o.label() != "" }) {
		return
	}
	rows[0][at] = "identity"
	rows[0] = slices.Insert(rows[0], at, "name")
	for i, o := range owners {
		row := rows[i+1]
		row[at] = shortHash(row[at])
		rows[i+1] = slices.Insert(row, at, cli.Dash(o.label()))
	}
}
