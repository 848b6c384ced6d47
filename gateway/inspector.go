package gateway

import (
	"io"
	"net/http"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/limiter/contract"
)

// An inspector reads the bodies of a request and its response to find out what the request uses,
// where that isn't a fixed cost. inspectorOf returns one for a POST on a route with Usage.
//
// If the request is rejected, only count, describe and close are sure to be called.
//
// It is nil on a plain route, so you can skip every branch that tests it when you follow a plain request.
type inspector interface {
	// read reads as much of the request's body as it needs. conn is the client's writer.
	read(conn *response) reading
	// uses reports whether the body that it has read makes the request take from a meter.
	uses(meter string) bool
	// reserve returns req with the estimated usage added.
	reserve(req admit.Request) admit.Request
	// checkReservation returns an error if req must not pass even while the gateway fails open.
	checkReservation(req admit.Request) *contract.Error

	// rewind returns the request's whole body, of which rest is the part that is still unread.
	rewind(rest io.ReadCloser) io.ReadCloser
	// send sends r through transport, with any body that the inspector has buffered.
	send(transport http.RoundTripper, r *http.Request) (*http.Response, error)
	// evicted reports whether sending failed because the buffered body was evicted from memory.
	evicted() bool

	// watch wraps the body of a successful response.
	watch(res *http.Response, ticket *admit.Ticket)
	// complete reports whether the usage is final, even if the response has not ended yet.
	complete() bool

	// count notes the real usage in ticket, just before that is settled.
	count(ticket *admit.Ticket, d delivery)
	// describe returns the inspector's fields of the access log.
	describe() inspection
	// close frees the buffered body. count and describe still work afterwards.
	close()
}

// A reading is what an inspector has found in a request's body.
type reading struct {
	bytes     int64           // that it has read
	rejection *contract.Error // nil: the body gives no reason to reject the request
	// denial is set if it stopped reading because the nodes deny the key any request.
	denial *client.Decision
}
