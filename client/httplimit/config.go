package httplimit

import (
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// Config says how a handler is limited. Only Key or KeyFrom is required.
type Config struct {
	// Key returns the key whose limits apply to a request, and its tier: "" for the limiter's default, or limits as text,
	// such as client.PerMinute(60).String(). [Bearer] returns a function that suits most APIs.
	//
	// If the request has no key, return contract.Error{Code: contract.InvalidAPIKey}. The client gets any contract.Error
	// that Key returns, so return contract.Error{Code: contract.ServiceUnavailable} while the database of keys is down.
	// For any other error the client gets invalid_api_key, and the types of the error are logged. Its text is not, as it
	// may have the key.
	Key func(*http.Request) (key, tier string, err error)

	// KeyFrom lists the places where a request may have its API key, such as FromBearer() and
	// FromQuery("api_key"). Use it instead of Key. A key has one count, whatever its source, and a request
	// with two different keys gets 401. The tier is always "", as with [Bearer].
	KeyFrom []KeySource

	// KeyPrefixes are what the keys of KeyFrom begin with, as for [Bearer].
	KeyPrefixes []string

	// TrustedProxies are the networks from which [FromTrustedHeader] counts. They are compared with the
	// request's RemoteAddr, so put this middleware outside any that sets RemoteAddr from a header.
	TrustedProxies []netip.Prefix

	// OnDenial locks a key out after a rate limit has denied it. With client.Meter("lockout", 1), each
	// denial takes 1 unit of the key's meter lockout, and the key gets 429 while that meter is used up.
	// Further requests don't extend the lock. It also locks a key of Also whose tier has the meter.
	OnDenial client.Meters

	// Charge gives some of the Meters back unless the response has one of its statuses. A key of Also
	// that has Meters of its own keeps those. The zero value gives nothing back.
	Charge Charge

	// Refuse writes the response to a request that may not pass, for APIs with an error body of their own. All headers
	// of the contract are set before, and e has a message for the client. If Refuse writes no status, that of e is
	// used; if it writes nothing at all, or is nil, the body is the contract's.
	Refuse func(w http.ResponseWriter, r *http.Request, e contract.Error)

	// WouldDeny is called before the handler for each request that passes only because its tier is a dry run
	// (shadow: true in the policy). Use it to log who would have been denied. The response doesn't show it.
	// nil: nothing is called.
	WouldDeny func(r *http.Request, denial client.WouldDeny)

	// Run reports whether a request is a run, which holds one of its key's slots while it is served. nil: none is.
	Run func(*http.Request) bool

	// Cost returns how many units a request takes. 0: it passes if a cost of 1 would, and takes nothing. But a request
	// that Reserve selects and that is no run must reserve something of each key: with 0 and no Meters it gets 500. In an
	// outage a cost above 1,000,000,000 gets 422, as no tier has such a limit. nil: each takes 1.
	Cost func(*http.Request) uint32

	// Meters returns how many units a request takes of its key's meters, such as client.Meter("search", 1). Beside meters a
	// Cost of 0 leaves the tier's windows out. nil: none takes any.
	Meters func(*http.Request) client.Meters

	// Reserve reports whether the handler says by [SetCost] or [SetMeter] what a request has really cost, as a number of
	// tokens that is known at its end. Until then such a request holds the units of Cost and Meters, which should be what it
	// costs at most. nil: none is.
	Reserve func(*http.Request) bool

	// Usage returns the meter that counts the tokens of a request to a model, or "" for other requests. The middleware
	// then reads the body, which must have the format of OpenAI's or Anthropic's API, and reserves an estimate in addition
	// to Meters. The handler gets the same body, and passes each response of the model to [SettleUsage]. nil: no request
	// is for a model.
	//
	// A prompt above the limit gets 422. A background request gets 400, as its usage can't be counted. A body that is
	// compressed or above 32 MiB reserves half of the limit, and so does one above 64 KiB while unfinished uploads hold
	// 256 MiB. If the handler reports no usage, an error response or a panic counts no tokens, a client that leaves before
	// the response pays for its prompt, and otherwise the reservation stays. In Echo and Gin, a handler that returns without
	// a response is taken to have failed.
	Usage func(*http.Request) string

	// MaxAnswerReservation caps the tokens that Usage reserves for each answer. More requests then run at once if clients
	// ask for far longer answers than they get, but a key can exceed its limit by as much as their answers exceed the cap.
	// 0: no cap.
	MaxAnswerReservation uint32

	// Also returns further keys whose limits a request must fit, such as one for the route: the request passes and
	// counts for all, or for none. The nodes add the key's organization by themselves. A run takes a slot of each key,
	// so the tier of each must allow runs. If a Cost is nil, it is that of the request, also after [SetCost]. Any other
	// Cost stays as it is. In the same way a key without Meters has those of the request and of Usage, also after
	// [SetMeter]. Also is called if Key returned no error. nil: there are none.
	//
	// The request's lease also stands for the key's organization, unless Also names that with a Cost or Meters of its
	// own. If the run goes on after the handler has returned, that organization keeps its slot and is charged what the
	// worker settles. The slots of all other keys come free when the handler returns.
	Also func(*http.Request) []client.CheckRequest

	// RunID returns a name for a run, unique within its key. Clients of the API may choose it, as by the header
	// Idempotency-Key: a request whose run is still going on gets 409 and takes nothing. After that run has ended, the
	// same request starts another: if it should get the first one's result instead, the handler must see to that. If
	// RunID is nil or returns "", each run gets a new name.
	RunID func(*http.Request) string

	// RunTTL is how long slots stay taken if this process dies: 1 s to 10 min. 0: client.DefaultTTL. Runs may take
	// longer. It is also how long a worker in another process has to attach the lease after a response with 202: if jobs
	// wait longer in a queue, their slots come free before they start.
	RunTTL time.Duration

	// Limits has no effect.
	//
	// Deprecated: A response without a decision has no rate limit headers.
	Limits map[string]uint32

	// Log gets failures, and never a key: each kind every 10 seconds at most, with the number of times and the details of
	// the last. nil: slog.Default.
	Log *slog.Logger
}

// complete checks RunTTL, and sets the default of Log. The error names the field that is wrong.
func (c *Config) complete() error {
	if c.RunTTL < 0 || c.RunTTL > 0 && c.RunTTL < time.Second || c.RunTTL > 10*time.Minute {
		return errors.New("httplimit: Config.RunTTL must be between 1s and 10m")
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	return nil
}
