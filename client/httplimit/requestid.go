package httplimit

import (
	"net/http"
	"strings"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/limiter/contract"
)

// EnsureRequestID returns a copy of r that has a request id: in its header X-Request-Id, and in its context, where
// client.RequestID finds it and calls of the limiter take it from. It also sets the header in the response w. r itself
// does not change.
//
// A valid id that came with r is kept, unless it has the API key in it, as ids are logged. Otherwise the id is 128
// random bits in hexadecimal.
func EnsureRequestID(w http.ResponseWriter, r *http.Request) *http.Request {
	id := strings.Clone(admit.RequestID(r.Header)) // a lease may keep it after Fiber has reused the header's memory
	w.Header().Set(contract.HeaderRequestID, id)
	r2 := r.WithContext(client.WithRequestID(r.Context(), id))
	r2.Header = r.Header.Clone()
	r2.Header.Set(contract.HeaderRequestID, id)
	return r2
}
