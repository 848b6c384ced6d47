package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// newRelease returns the command `sluice release`.
func newRelease() *cobra.Command {
	var (
		flags  nodeFlags
		lease  string
		meters meterUnits
		cost   = costValue{meters: &meters}
	)
	cmd := &cobra.Command{
		Use:   "release",
		Short: "End a lease, and say what its work has really cost",
		Long: `Release ends a lease that sluice acquire has taken, for a run or a reservation. With --cost
exactly so many units stay counted: what was reserved beyond them is free again at once, and what
was used beyond the reservation is counted now. --meter does the same for a meter. Of meters that
it does not name, all that was reserved stays counted.

A command that sluice acquire runs needs no --lease-id, as SLUICE_LEASE_ID names its lease.`,
		Example: `  sluice release --cost 730                     # in a command of sluice acquire --reserve 2000
  sluice release --meter tokens=730
  sluice release --lease-id "$lease"`,
		Args: onlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if lease == "" {
				return errors.New("--lease-id: is missing: sluice acquire prints it, and a command that it runs has it in SLUICE_LEASE_ID")
			}
			nodes, err := flags.connect(cmd.Context())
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
				return errors.New("--lease-id: the cluster has given no such lease: is --addr a node of the one that did?")
			case err != nil:
				return err
			}
			return printRelease(cmd.OutOrStdout(), flags.output, req, resp)
		},
	}
	flags.addForGateways(cmd)
	cmd.Flags().StringVar(&lease, "lease-id", "", "the lease's id, as sluice acquire prints it")
	cmd.Flags().Var(&cost, "cost", "units that the work has really cost (default: what was taken stays counted)")
	meters.addFlag(cmd, "units that the work has really used of a meter")
	return cmd
}

// release asks nodes to end the lease of req. If the node refuses the meters of req, release asks again without them, as a wrong
// name must not keep a slot taken. It then returns nil and an error even if the lease has ended, which the error says. Without
// such a refusal it returns the node's answer or error as it is. It blocks for up to two calls.
func release(ctx context.Context, nodes sluicev1.RateLimiterServiceClient, req *sluicev1.ReleaseRequest) (*sluicev1.ReleaseResponse, error) {
	resp, err := nodes.Release(ctx, req)
	if invalidField(err, "meters") == nil {
		return resp, err
	}
	if _, err := nodes.Release(ctx, &sluicev1.ReleaseRequest{LeaseId: req.GetLeaseId(), Cost: req.Cost}); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("%w; the lease has ended, and what it reserved of meters stays counted", err)
}

// releaseJSON is what a release did, named as in the API.
type releaseJSON struct {
	Released bool `json:"released"`
	Settled  bool `json:"settled"`

	MetersSettled bool `json:"meters_settled,omitempty"`
}

// printRelease writes to w what the release req did. resp is the answer to req. If the cost or the meters that req named do not
// count, it returns an error for the caller to print: it then writes the JSON, but no text. Any other error comes from writing to
// w.
func printRelease(w io.Writer, output outputFlag, req *sluicev1.ReleaseRequest, resp *sluicev1.ReleaseResponse) error {
	out, meters := releaseJSON{resp.GetReleased(), resp.GetSettled(), resp.GetMetersSettled()}, meterUnits(req.GetMeters())
	if req.Cost != nil && !out.Settled || len(meters) > 0 && !out.MetersSettled {
		problem := "the cost does not count, and what was taken stays counted: the lease had ended before"
		if len(meters) > 0 && (out.Released || out.Settled) {
			problem = "the lease is released, but not all meters were settled: its tier was removed, the node's table is full, or reserved units could not be returned"
		}
		return errors.Join(output.print(w, out, func(io.Writer) {}), errors.New(problem))
	}
	text := "released"
	switch {
	case (req.Cost != nil || len(meters) > 0) && !resp.GetReleased():
		text = "the lease had been settled before, and the first cost counts"
	case req.Cost != nil:
		text = fmt.Sprintf("released: %d units stay counted", req.GetCost())
	case !resp.GetReleased():
		text = "the lease had ended before"
	}
	if len(meters) > 0 && resp.GetReleased() {
		text += "; settled " + meters.String()
	}
	return output.printLine(w, out, text)
}
