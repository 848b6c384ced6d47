package tokens

import (
	"time"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/limiter"
)

// A Route has the settings of the route that a call has matched.
type Route struct {
	Pattern string // for the log
	// Meter counts the tokens at the model's price. PlainMeter is optional, and counts them unweighted.
	Meter, PlainMeter string
	// MaxAnswerReservation caps the tokens that are reserved for each answer. 0 means no cap.
	MaxAnswerReservation uint32
	// Prices has the models that may be used. If it is nil, any model passes, and a token is one unit.
	Prices *PriceList
	// Unlimited is set if nothing is counted, so that only the model is checked.
	Unlimited bool
	// UploadTimeout is how long the client may take to send the whole prompt.
	UploadTimeout time.Duration
}

// A Caller describes who makes a call.
type Caller struct {
	Key         string // the API key, or what stands for the client's address
	MemoryOwner string // who the prompt counts for in the memory budget
	// Tiers limit the caller. The first is required, and decides about models.
	// A second is that of the key's organization.
	Tiers     []*limiter.Tier
	TierOwner string // whose the first tier is, for error messages, such as "this API key"
	MaxBody   int64  // in bytes; 0: no limit
	RequestID string
	Redact    func(string) string // removes API keys from a text
}

// A Call is the token accounting of one request. Only the goroutine that serves the request may use it.
type Call struct {
	accountant *Accountant
	route      Route
	caller     Caller

	// Set by ReadPrompt.
	prompt   *promptBuffer
	size     int  // bytes in prompt
	buffered bool // that is the whole body; otherwise the rest passes like any upload
	estimate modelapi.Request
	model    string         // as the request has it, also if it is rejected; "": unknown
	price    modelapi.Price // of route.Meter
	limits   ModelMeters

	entry      *Model               // in the price list; nil without one
	surcharges []modelapi.Surcharge // that the request asks for

	addedUsage bool             // the gateway asked for the usage of a stream, which the client must not see
	answer     *modelapi.Answer // nil until a successful response has begun

	// Set by Count.
	used   modelapi.Usage
	extras modelapi.Extras
	source modelapi.Source // of used; "": the model has done nothing
}

// NewCall begins the accounting of a request. The call must be closed.
func (a *Accountant) NewCall(route Route, caller Caller) *Call {
	return &Call{accountant: a, route: route, caller: caller, price: modelapi.PlainPrice()}
}

// Close frees the prompt's memory. It may be called more than once, and Count and Report still work
// afterwards.
func (c *Call) Close() {
	if c.prompt != nil {
		c.prompt.close()
	}
}

func (c *Call) warn(message string, attrs ...any) {
	c.accountant.hooks.Warn(message, append([]any{"request_id", c.caller.RequestID}, attrs...)...)
}
