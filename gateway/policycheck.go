package gateway

import (
	"context"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/logging/throttle"
	"github.com/overten/sluice/internal/process/tick"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
)

const (
	compareEvery = 10 * time.Second
	// policyGrace is how long a changed policy may take to reach both the gateway and the nodes. The
	// files of a ConfigMap reach machines up to a minute or two apart.
	policyGrace = 2 * time.Minute
)

// ComparePolicies warns while the nodes have another policy than g, until ctx ends. The gateway may
// then apply the wrong rules for routes, organizations and uploads. It asks one node, because sluice status
// shows whether the nodes agree with each other.
func (r *Reporter) ComparePolicies(ctx context.Context, g *Gateway) {
	check := policyCheck{gateway: g}
	for interval := reportEvery; tick.Wait(ctx, interval); interval = compareEvery {
		if rules := g.rules.Load(); !rules.LimitingOff {
			if res := callNode(ctx, r, gatewayv1.GatewayServiceClient.GetPolicy, new(gatewayv1.GetPolicyRequest)); res != nil {
				check.compare(rules.Policy, res.GetFingerprint(), time.Now())
			}
		}
	}
}

// A policyCheck decides when a difference between two policies is worth a warning: at once if they
// have never been the same, and otherwise after policyGrace. It repeats the warning once an hour.
type policyCheck struct {
	gateway *Gateway
	agreed  time.Time // when the policies were last the same
	warned  throttle.Throttle
}

func (c *policyCheck) compare(own *policy.Policy, nodes string, now time.Time) {
	switch log := c.gateway.log; {
	case own.Fingerprint() == nodes:
		*c = policyCheck{gateway: c.gateway, agreed: now}
	case now.Sub(c.agreed) < policyGrace, !c.warned.Due(now, time.Hour):
	case own.BuiltIn():
		log.Warn("the nodes have a policy file and this gateway has none, so it enforces max_body only when a node decides a request: " +
			"set policy in the gateway's --config file to the nodes' policy file")
	default:
		log.Warn("the nodes use a different policy than this gateway: "+
			"make sure that the nodes' --policy and the policy in the gateway's --config file are the same version of one file",
			"policy", own.Fingerprint(), "nodes_policy", nodes)
	}
}
