package main

import (
	"context"
	"fmt"
	"strings"
)

// limitsInCalls returns a line if nodes of both versions share a cluster, and a call is not decided by the limits that it brings.
func limitsInCalls(ctx context.Context, older, newer *node) (breaks []string, err error) {
	for i := range 20 { // some of these keys are held by each node
		for _, n := range []*node{older, newer} {
			answer, err := n.decide(ctx, "/v1/check", fmt.Sprintf(`{"key": "limited %d", "tier": "=3/1h"}`, i))
			if err != nil {
				return nil, err
			}
			if !strings.Contains(answer, `"limit":3,`) {
				return []string{"a node of each version, in one cluster: a call with a limit of 3 is answered with " + answer}, nil
			}
		}
	}
	return nil, nil
}
