package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// newRelease returns the command `sluice release`.
func newRelease() *cobra.Command {
	var (
		flags  clientFlags
		lease  string
		meters meterUnits
		cost   = costValue{meters: &meters}
	)
	cmd := &cobra.Command{
		Use:   "release",
		Short: "End a lease, and say what its work has really cost",
		Long: `Release ends a lease that sluice acquire has taken, for a run or a reservation. With
--cost only so many units stay counted: what was reserved beyond is free again at once, and
what is missing is counted. --meter does the same for a meter; of others what was reserved stays.

A command that sluice acquire runs needs no --lease-id, as SLUICE_LEASE_ID names its lease.`,
		Example: `  sluice release --cost 730                     # in a command of sluice acquire --reserve 2000
  sluice release --meter tokens=730
  sluice release --lease-id "$lease"`,
		Args: onlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if lease == "" {
				return errors.New("--lease-id: is missing: sluice acquire prints it, and a command that it runs has it in SLUICE_LEASE_ID")
			}
			if flags.output != "text" && flags.output != "json" {
				return fmt.Errorf("--output: %q is none of text, json", flags.output)
			}
			conns, err := flags.dial.connectAll("--addr", flags.addr, "7070")
			if err != nil {
				return err
			}
			defer conns.Close()
			req := &sluicev1.ReleaseRequest{LeaseId: lease, Meters: meters}
			if cost.named {
				req.Cost = &cost.units
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), flags.timeout)
			defer cancel()
			resp, err := release(ctx, sluicev1.NewRateLimiterServiceClient(conns), req)
			switch {
			case status.Code(err) == codes.NotFound:
				return errors.New("--lease-id: the cluster has given no such lease: is --addr a node of the one that did?")
			case err != nil:
				return explainCall(err, "--addr", flags.addr, flags.timeout)
			}
			return printRelease(cmd, flags.output, req, resp)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&lease, "lease-id", "", "the lease's id, as sluice acquire prints it")
	cmd.Flags().Var(&cost, "cost", "units that the work has really cost (default: what was taken stays counted)")
	meters.addFlag(cmd, "that the work has really used of a meter")
	return cmd
}

// release ends the lease of req, also if the node refuses its meters: a wrong name must not keep a slot taken.
func release(ctx context.Context, nodes sluicev1.RateLimiterServiceClient, req *sluicev1.ReleaseRequest) (*sluicev1.ReleaseResponse, error) {
	resp, err := nodes.Release(ctx, req)
	refusal := status.Convert(err)
	if !strings.HasPrefix(refusal.Message(), "/meters") {
		return resp, err
	}
	if _, err := nodes.Release(ctx, &sluicev1.ReleaseRequest{LeaseId: req.GetLeaseId(), Cost: req.Cost}); err != nil {
		return nil, err
	}
	return nil, status.Error(refusal.Code(), refusal.Message()+"; the lease has ended, and what it reserved of meters stays counted")
}

// releaseJSON is what a release did, named as in the API.
type releaseJSON struct {
	Released bool `json:"released"`
	Settled  bool `json:"settled"`

	MetersSettled bool `json:"meters_settled,omitempty"`
}

// printRelease prints what a release did. It returns an error if the cost that it named does not count.
func printRelease(cmd *cobra.Command, output string, req *sluicev1.ReleaseRequest, resp *sluicev1.ReleaseResponse) error {
	if output == "json" {
		if err := printJSON(cmd.OutOrStdout(), releaseJSON{resp.GetReleased(), resp.GetSettled(), resp.GetMetersSettled()}); err != nil {
			return err
		}
	}
	meters := meterUnits(req.GetMeters())
	if req.Cost != nil && !resp.GetSettled() || len(meters) > 0 && !resp.GetMetersSettled() {
		return errors.New("the cost does not count, and what was taken stays counted: the lease had ended before")
	}
	if output == "json" {
		return nil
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
	_, err := fmt.Fprintln(cmd.OutOrStdout(), text)
	return err
}
