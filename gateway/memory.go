package gateway

import (
	"cmp"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/budget"
	"github.com/overten/sluice/gateway/metrics"
)

// newBudget returns a budget whose evictions are counted, and logged with warning.
func (g *Gateway) newBudget(use metrics.MemoryUse, warning string) *budget.Budget {
	return budget.New(func() {
		g.metrics.Evicted(use)
		g.warn(warning, "setting", "memory."+string(use))
	})
}

func (g *Gateway) setMemory(m config.Memory) {
	g.inspectors.memory.SetLimit(cmp.Or(m.Prompts, config.DefaultPromptMemory))
	g.connectionMemory.SetLimit(cmp.Or(m.Connections, config.DefaultConnectionMemory))
}
