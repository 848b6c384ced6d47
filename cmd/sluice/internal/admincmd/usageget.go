package admincmd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/configfile/textfile"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	maxOrganizationsInput = 256 << 20 // bytes
	maxUsageBatch         = 1000      // organizations in one call
)

// newUsageGet returns the command `sluice usage get`.
func newUsageGet() *cobra.Command {
	var flags cli.NodeFlags
	cmd := &cobra.Command{
		Use:   "get",
		Short: "Print the usage of the organizations on standard input, as JSON",
		Long: `Get reads one organization from each line of standard input, and prints one line of JSON with its
usage, in the same order. It counts nothing.

A line is the organization object of a key lookup, such as {"id": "org_17", "tier": "pro"}. Only id
is required. Sluice uses the other fields if it doesn't know the organization's plan, as after a
restart. The input can have up to 256 MiB. If any line is malformed, nothing is printed.

A result has the field usage, or the field error if that organization couldn't be read.

The exit code is 0 if every organization was read, and otherwise 2.`,
		Example: `  echo '{"id": "org_17"}' | sluice usage get
  psql -At -c 'SELECT entry FROM organization_entries' | sluice usage get`,
		Args: cli.OnlyFlags,
		RunE: flags.WithNodes(func(cmd *cobra.Command, _ []string, nodes *cli.NodeConns) error {
			organizations, err := readOrganizations(cmd.InOrStdin())
			if err != nil {
				return fmt.Errorf("standard input: %w", err)
			}
			return printUsage(cmd.Context(), cmd.OutOrStdout(), nodes, organizations)
		}),
	}
	flags.AddForOperators(cmd)
	_ = cmd.Flags().MarkHidden("output") // the output is always JSON
	return cmd
}

// readOrganizations parses one JSON object on each line, and skips empty lines.
func readOrganizations(r io.Reader) (all []*sluicev1.Organization, err error) {
	data, err := io.ReadAll(io.LimitReader(r, maxOrganizationsInput+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxOrganizationsInput {
		return nil, fmt.Errorf("is larger than %d MiB: split it", maxOrganizationsInput>>20)
	}
	number := 0
	for line := range bytes.Lines(textfile.Decode(data)) {
		if number++; len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		o, err := parseOrganization(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		all = append(all, o)
	}
	return all, nil
}

func parseOrganization(line []byte) (*sluicev1.Organization, error) {
	if !json.Valid(line) {
		return nil, errors.New(`must be a JSON object on one line, such as {"id": "org_17"}: jq -c converts other layouts`)
	}
	entry, err := lookup.DecodeOrganization(line)
	if err != nil {
		return nil, err
	}
	o := &sluicev1.Organization{Id: entry.ID, Name: entry.Name, RenewsOn: uint32(entry.RenewsOn), Quota: maps.Collect(entry.Quota.All())}
	if policy.IsCallLimits(entry.Tier) {
		o.Limits = entry.Tier
	} else {
		o.Tier, o.Limits = policy.CutLimits(entry.Tier)
	}
	if entry.Status != policy.Unknown {
		o.Status = entry.Status.String()
	}
	return o, nil
}

// positionInBatch begins the error of an organization, and means nothing to the user of the command.
var positionInBatch = regexp.MustCompile(`^/organizations/\d+: `)

// printUsage writes a line for each organization, and returns an error if any could not be read.
func printUsage(ctx context.Context, w io.Writer, nodes *cli.NodeConns, organizations []*sluicev1.Organization) error {
	out, failed := bufio.NewWriter(w), 0
	for rest := organizations; len(rest) > 0; {
		batch := firstBatch(rest)
		rest = rest[len(batch):]
		resp, err := sluicev1.NewUsageServiceClient(nodes).Usage(ctx, &sluicev1.UsageRequest{Organizations: batch})
		if err != nil {
			return err
		}
		for _, r := range resp.GetResults() {
			if e := r.GetError(); e != nil {
				e.Message, e.Details = positionInBatch.ReplaceAllString(e.GetMessage(), ""), nil
				failed++
			}
			writeJSONLine(out, r)
		}
		if err := out.Flush(); err != nil {
			return err
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %s could not be read: see the field error in the output", failed, counted(len(organizations), "organization"))
	}
	return nil
}

// firstBatch returns as many organizations as fit into one call, but at least one.
func firstBatch(organizations []*sluicev1.Organization) []*sluicev1.Organization {
	const fieldOverhead = 4
	size := 0
	for i, o := range organizations {
		if size += proto.Size(o) + fieldOverhead; i == maxUsageBatch || i > 0 && size > maxUsageRequest {
			return organizations[:i]
		}
	}
	return organizations
}

// writeJSONLine writes r as POST /v1/usage does. Flush reports the errors of w.
func writeJSONLine(w *bufio.Writer, r *sluicev1.UsageResult) {
	text, _ := protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}.Marshal(r) // it was decoded, so it is valid
	var line bytes.Buffer
	_ = json.Compact(&line, text)
	line.WriteByte('\n')
	_, _ = line.WriteTo(w)
}
