package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/overten/sluice/bench/internal/fleet"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// announcedTiers have the fields that a node loads only if every member announces that it knows them.
const announcedTiers = `tiers:
  bucket: {windows: [{limit: 2, per: 1s, burst: 40}], any_key: true}
  clock: {windows: [{limit: 2, per: 1h, fixed: true}], time_zone: Europe/Paris, concurrent: 0}
`

// deployWhileUpgrading deploys a policy while one of three nodes has the earlier build. Both builds know
// the policy's fields, so every node must load it.
func deployWhileUpgrading(ctx context.Context, s *stage) error {
	for _, n := range s.fleet.Nodes[:2] {
		n.Binary = s.options.binary
		if err := s.restart(ctx, n); err != nil {
			return err
		}
	}
	older := s.fleet.Nodes[2]
	before, err := policyOf(ctx, older)
	if err != nil {
		return err
	}
	s.say("the policy changes before %s is upgraded", older.Name)
	if err := s.fleet.EditPolicy(func(policy string) string { return strings.Replace(policy, "tiers:\n", announcedTiers, 1) }); err != nil {
		return err
	}
	err = poll(ctx, settleTimeout, func() error {
		if now, err := policyOf(ctx, older); err != nil || now == before {
			return errors.Join(fmt.Errorf("%s hasn't loaded the policy", older.Name), err)
		}
		return nil
	})
	if err := errors.Join(err, s.settle(ctx)); err != nil { // they settle only once all have the same policy
		return err
	}
	older.Binary = s.options.binary
	return s.restart(ctx, older)
}

// policyOf returns the fingerprint of the policy that n uses.
func policyOf(ctx context.Context, n *fleet.Node) (string, error) {
	resp, err := n.Admin().Members(ctx, &adminv1.MembersRequest{})
	for _, m := range resp.GetMembers() {
		if m.GetName() == n.Name {
			return m.GetPolicy(), nil
		}
	}
	return "", errors.Join(fmt.Errorf("%s doesn't list itself", n.Name), err)
}
