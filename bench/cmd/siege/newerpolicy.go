package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/overten/sluice/bench/internal/fleet"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// newerTier has fields that the earlier build doesn't know.
const newerTier = "tiers:\n  newer: {windows: [{limit: 2, per: 1s, burst: 40}], any_key: true}\n"

// deployTooEarly deploys a policy that needs today's build while one of three nodes has the earlier one.
// A running node must wait with it until that node is upgraded. One that starts with it must report that.
func deployTooEarly(ctx context.Context, s *stage) error {
	restarted, waiting, older := s.fleet.Nodes[0], s.fleet.Nodes[1], s.fleet.Nodes[2]
	for _, n := range []*fleet.Node{restarted, waiting} {
		n.Binary = s.options.binary
		if err := s.restart(ctx, n); err != nil {
			return err
		}
	}
	s.say("the policy gets fields that %s doesn't know", older.Name)
	if err := s.fleet.EditPolicy(func(policy string) string { return strings.Replace(policy, "tiers:\n", newerTier, 1) }); err != nil {
		return err
	}
	cause := older.Name + " runs Sluice 0.5.0, which doesn't support any_key or burst"
	if err := awaitProblem(ctx, waiting, "file_rejected", cause); err != nil {
		return err
	}
	if err := errors.Join(s.settle(ctx), s.stop(ctx, restarted), s.start(ctx, restarted)); err != nil {
		return err
	}
	if err := awaitProblem(ctx, restarted, "policy_unsupported", cause); err != nil {
		return err
	}
	older.Binary = s.options.binary
	return s.restart(ctx, older) // they settle only once all have the same policy
}

// awaitProblem waits until n reports a problem with this code whose message contains text.
func awaitProblem(ctx context.Context, n *fleet.Node, code, text string) error {
	return poll(ctx, settleTimeout, func() error {
		resp, err := n.Admin().Members(ctx, &adminv1.MembersRequest{})
		matches := func(p *adminv1.StatusMessage) bool { return p.GetCode() == code && strings.Contains(p.GetText(), text) }
		for _, m := range resp.GetMembers() {
			if m.GetName() == n.Name && slices.ContainsFunc(m.GetProblemDetails(), matches) {
				return nil
			}
		}
		return errors.Join(fmt.Errorf("%s reports no problem %s with %q", n.Name, code, text), err)
	})
}
