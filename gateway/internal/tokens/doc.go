// Package tokens does the gateway's token accounting, for POST requests on routes with usage. It reads
// a request's prompt, prices its model, estimates the tokens to reserve, and counts the tokens that
// the response reports. Package modelapi parses the formats of OpenAI and Anthropic for it.
//
// The package never calls the limiter and never writes to the client. It returns reservations and
// errors, and the gateway acts on them.
//
// A gateway has one [Accountant], which creates a [Call] for each request. The gateway uses the
// methods of a Call in this order, and skips to Close if it rejects the request:
//
//	ReadPrompt  buffers the body, and finds the model and its price  prompt.go, pricing.go
//	Reserve     adds the estimate to the request to the limiter      reserve.go
//	Send        sends the buffered body to the upstream              send.go, streamoptions.go
//	Watch       counts tokens while the response is copied           count.go
//	Count       notes the result in the request's ticket             count.go
//	Close       frees the buffer, before or after Count              promptbuffer.go
//
// # What a call is charged
//
// A call counts as one request, unless its client leaves before it is sent. Its tokens depend on how
// far it came:
//
//	state                ended by                             settled
//	not sent yet         anything                             nothing
//	no response yet      an error of the upstream or gateway  nothing
//	                     the client                           the prompt
//	no output yet        an error of the upstream or gateway  nothing
//	JSON has begun       anything else                        its usage; without one the reservation stays
//	a stream has begun   anything else                        its usage, and an estimate of what that lacks
//
// # Invariants
//
//   - Every buffered byte is claimed from the memory budget, which may evict the prompt at any time
//     and from any goroutine. Eviction fails the upload or the sending, and never settles anything.
//   - A prompt is freed as soon as it is completely sent and the response has begun.
//   - If the upstream rejects stream_options, only the key that saw the error stops sending them.
//   - A warning has a model's name only after Caller.Redact has removed API keys from it.
package tokens
