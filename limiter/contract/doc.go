// Package contract defines the exact errors and rate limit headers that an API's clients get.
// docs/contract.md describes them.
//
// A gateway that denies a request first sets the headers of the decision, and then writes the error:
//
//	contract.RateLimit{Limit: 10, Remaining: 0, Reset: wait, RetryAfter: wait}.Set(w.Header(), time.Now())
//	contract.WriteError(w, contract.Denial("RATE_LIMITED"))
//
// The client then gets, if the wait is 16.2 seconds:
//
//	HTTP/1.1 429 Too Many Requests
//	X-RateLimit-Limit: 10
//	X-RateLimit-Remaining: 0
//	X-RateLimit-Reset: 1800000017
//	Retry-After: 17
//	Cache-Control: no-store
//	Content-Type: application/json
//
//	{"success":false,"error":"rate_limit_exceeded","message":"Too many requests. Please wait a moment and try again."}
//
// # What is here
//
//   - The catalogue has each error [Code] with its status, category, default message, and whether a client may try again:
//     [Catalogue], [Lookup].
//   - The body of an error response: [WriteError] writes it, [ParseBody] recognizes it.
//   - The answer for a task that failed after its request was answered: [FailedTask].
//   - The headers of a decision: [RateLimit], and [Plain] for the limit that they describe.
//   - Meters, which a key has beside its requests: [CheckMeterName], [ParseCost], [RateLimit.SetMeter].
//   - The API key of a request: [KeyOf], [APIKey].
//
// The package has no state, clock or random number, and imports only the standard library: so any gateway can import it.
package contract
