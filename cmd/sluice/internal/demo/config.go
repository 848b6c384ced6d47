package demo

import (
	_ "embed" // for the policy
	"fmt"
	"os"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

// The API keys of the demo. They are public.
const (
	KeyFree       = "sk_live_demo_free"
	KeyPro        = "sk_live_demo_pro"
	KeyEnterprise = "sk_live_demo_enterprise"
	KeyDaily      = "sk_live_demo_daily"
	KeySuspended  = "sk_live_demo_suspended"
	KeyRevoked    = "sk_live_demo_revoked"
)

//go:embed policy.yaml
var policyFile []byte

// WritePolicy writes the demo's policy to a file, for nodes that run as separate processes.
func WritePolicy(path string) error { return os.WriteFile(path, policyFile, 0o600) }

// Policy returns the policy of the demo's node and gateway. It lists the keys of the demo and the addresses of
// loopback, and any other key is refused.
func Policy() (*policy.Policy, error) {
	p, err := policy.Parse(policyFile)
	if err != nil {
		return nil, fmt.Errorf("demo: policy.yaml: %w", err)
	}
	return p, nil
}

// GatewayConfig returns the configuration of the demo's gateway, with the policy of the node. The caller must set
// Limiter to the address of the demo's node.
func GatewayConfig() (config.Config, error) {
	p, err := Policy()
	if err != nil {
		return config.Config{}, err
	}
	c := config.Default()
	c.Policy = p
	c.KeyPrefixes = []string{"sk_live_"}
	c.AlwaysShowLimits = true
	c.Anonymous = config.Anonymous{Tier: "anonymous"}
	c.Errors = route.ReplaceErrors
	c.Routes = []route.Rule{
		{Pattern: "GET /{$}", Public: true},
		{Pattern: "POST /excel/generate", Run: true},
		{Pattern: "POST /templates", Tiers: []string{"enterprise"}},
	}
	return c, nil
}
