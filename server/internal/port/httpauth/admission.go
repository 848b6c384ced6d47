package httpauth

import (
	"hash/maphash"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/server/internal/admission"
)

// flowsPerHost is how many flows the requests from one IP address are spread over, by their keys.
// A flooding key then delays few others, even if they all come through one proxy.
const flowsPerHost = 8

// flows assigns requests to flows. A connection can't be a flow here, because a flooding gateway
// just opens more of them.
type flows struct {
	seed maphash.Seed
	all  [8192]atomic.Pointer[admission.Flow] // made when needed, as the garbage collector scans each one
}

func (f *flows) of(remoteAddr, key string) *admission.Flow {
	host := remoteAddr[:strings.LastIndexByte(remoteAddr, ':')+1]
	index := maphash.String(f.seed, host) + maphash.String(f.seed, key)%flowsPerHost
	slot := &f.all[index%uint64(len(f.all))]
	if slot.Load() == nil {
		slot.CompareAndSwap(nil, new(admission.Flow))
	}
	return slot.Load()
}

// noticeableWait is the wait in a socket after which a system call to check on the caller is worthwhile.
const noticeableWait = 5 * time.Millisecond

// rejectIfHungUp rejects a request whose caller hung up while it waited. A caller may give up early,
// and with TLS its last message makes the request seem newer than it is. A hang-up is no sign of
// overload, so only a request that is late anyway is left to the queue.
func rejectIfHungUp(c *admission.Controller, r *admission.Request, conn net.Conn) {
	if time.Since(r.Arrived) > noticeableWait && !r.IsStale() && httpbody.IsClosedByClient(conn) {
		c.Abandon(r)
	}
}

// arrival returns the context of a request that has been read to its end, and whose caller waits for
// timeout. key may be empty.
func (s *Server) arrival(r *http.Request, key string, timeout time.Duration) admission.Request {
	conn := httpbody.ConnOf(r.Context())
	request := admission.Request{
		Context: withTrace(r), Flow: s.flows.of(r.RemoteAddr, key),
		Arrived: s.Decider.Admission.Arrival(conn), Timeout: timeout,
	}
	rejectIfHungUp(s.Decider.Admission, &request, conn)
	return request
}

// holdBack slows down an HTTP/1 connection whose request the node had no time for.
func (s *Server) holdBack(r *http.Request, request *admission.Request) {
	if r.ProtoMajor == 1 {
		s.Decider.Admission.HoldResponse(request, admission.ParsedHTTP)
	}
}
