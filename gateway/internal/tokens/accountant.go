package tokens

import (
	"sync"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/gateway/internal/budget"
)

// An Accountant holds the state that all calls of a gateway share. It is safe for concurrent use.
type Accountant struct {
	memory *budget.Budget
	hooks  Hooks

	acceptsOptions, rejectsOptions recentSet // see sendAskingForUsage

	mu      sync.Mutex     // guards pending
	pending map[string]int // by key, the bytes of prompts that are being read
}

// Hooks connect an Accountant to the gateway's log and metrics. Both are required.
type Hooks struct {
	// Warn logs a warning that any request can cause, so it should throttle them.
	Warn func(message string, attrs ...any)
	// Settled counts the units that a call has used of a meter. source is a modelapi.Source.
	Settled func(meter, source string, units uint32, estimated bool)
}

// NewAccountant returns an Accountant that buffers prompts within the budget memory.
func NewAccountant(memory *budget.Budget, hooks Hooks) *Accountant {
	return &Accountant{memory: memory, hooks: hooks, pending: map[string]int{}}
}

// MaxPending is how many bytes of one key's prompts may be read at a time. A prompt is read before
// its tokens are reserved, so the key's limits don't cover this memory.
const MaxPending = 4 * modelapi.MaxRequest

// AddPending counts n more bytes of prompts as being read for key, or fewer if n is negative. It
// returns how many more bytes the key may have, which is negative if it has too many. ReadPrompt calls
// it for each request, so only tests need to.
func (a *Accountant) AddPending(key string, n int) (room int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	sum := a.pending[key] + n
	if a.pending[key] = sum; sum == 0 {
		delete(a.pending, key)
	}
	return MaxPending - sum
}
