package callcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// NewRelease returns the command `sluice release`.
func NewRelease() *cobra.Command {
	var (
		flags  cli.NodeFlags
		lease  string
		meters meterUnits
		cost   = costValue{meters: &meters}
	)
	cmd := &cobra.Command{
		Use:   "release",
		Short: "Release a lease, and report the real cost of the work",
		Long: `Release ends a lease that sluice acquire took for a run or a reservation.

Use --cost to report what the work really cost. If the cost is below the reservation, the key gets
the difference back immediately. If the cost is higher, the extra units are counted now.

Use --meter to report the real usage of a meter. If you leave a meter out, its whole reservation
stays counted.

A command that runs under sluice acquire doesn't need --lease-id, because SLUICE_LEASE_ID is set.`,
		Example: `  sluice release --cost 730                     # under sluice acquire --reserve 2000
  sluice release --meter tokens=730
  sluice release --lease-id "$lease"`,
		Args: cli.OnlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if lease == "" {
				return errors.New("--lease-id: is missing: pass the ID that sluice acquire printed, or set SLUICE_LEASE_ID")
			}
			nodes, err := flags.Connect(cmd.Context())
			if err != nil {
				return err
			}
			defer nodes.Close()
			req := &sluicev1.ReleaseRequest{LeaseId: lease, Meters: meters}
			if cost.named {
				req.Cost = &cost.units
			}
			resp, err := release(cmd.Context(), sluicev1.NewRateLimiterServiceClient(nodes), req)
			switch {
			case status.Code(err) == codes.NotFound:
				return errors.New("--lease-id: this cluster didn't issue that lease: check the ID, and that --addr points to the right cluster")
			case err != nil:
				return err
			}
			return printRelease(cmd.OutOrStdout(), flags.Output, req, resp)
		},
	}
	flags.AddForGateways(cmd)
	cmd.Flags().StringVar(&lease, "lease-id", "", "lease ID from sluice acquire")
	cmd.Flags().Var(&cost, "cost", "real cost of the work in `units` (default the reserved units)")
	meters.addFlag(cmd, "real usage of a meter")
	return cmd
}

// release asks nodes to end the lease of req. If the node refuses the meters of req, release asks again without them, as a wrong
// name must not keep a slot taken. It then returns nil and an error even if the lease has ended, which the error says. Without
// such a refusal it returns the node's answer or error as it is. It blocks for up to two calls.
func release(ctx context.Context, nodes sluicev1.RateLimiterServiceClient, req *sluicev1.ReleaseRequest) (*sluicev1.ReleaseResponse, error) {
	resp, err := nodes.Release(ctx, req)
	if cli.InvalidField(err, "meters") == nil {
		return resp, err
	}
	if _, err := nodes.Release(ctx, &sluicev1.ReleaseRequest{LeaseId: req.GetLeaseId(), Cost: req.Cost}); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("%w; the lease was released, but its reserved meter units stay counted", err)
}

// releaseJSON is what a release did, named as in the API.
type releaseJSON struct {
	Released bool `json:"released"`
	Settled  bool `json:"settled"`

	MetersSettled bool `json:"meters_settled,omitempty"`
}

// whyNotSettled explains a release whose cost or meters don't count.
func (r releaseJSON) whyNotSettled(hasMeters bool) string {
	switch {
	case hasMeters && r.Released:
		return "the lease is released, but not all meters were settled: its tier was removed, the node's key table is full, or reserved units could not be returned"
	case r.Settled:
		return "the lease was already settled with this cost, but not with these meters, so they are ignored"
	}
	return "the lease had already ended, so the reported cost is ignored and the reserved units stay counted, unless an earlier release settled them"
}

// printRelease writes to w what the release req did. resp is the answer to req. If the cost or the meters that req named do not
// count, it returns an error for the caller to print: it then writes the JSON, but no text. Any other error comes from writing to
// w.
func printRelease(w io.Writer, output cli.OutputFlag, req *sluicev1.ReleaseRequest, resp *sluicev1.ReleaseResponse) error {
	out, meters := releaseJSON{resp.GetReleased(), resp.GetSettled(), resp.GetMetersSettled()}, meterUnits(req.GetMeters())
	if req.Cost != nil && !out.Settled || len(meters) > 0 && !out.MetersSettled {
		return errors.Join(output.Print(w, out, func(io.Writer) {}), errors.New(out.whyNotSettled(len(meters) > 0)))
	}
	text := "released"
	switch {
	case (req.Cost != nil || len(meters) > 0) && !resp.GetReleased():
		text = "the lease was already settled, so the first reported cost stays counted"
	case req.Cost != nil:
		text = fmt.Sprintf("released: %d units stay counted", req.GetCost())
	case !resp.GetReleased():
		text = "the lease had already ended"
	}
	if len(meters) > 0 && resp.GetReleased() {
		text += "; settled " + meters.String()
	}
	return output.PrintLine(w, out, text)
}
