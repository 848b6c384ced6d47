// Package wire has gRPC and HTTP clients that need little CPU time. A load generator that uses
// grpc-go's client becomes overloaded before the nodes do, which looks just like overloaded nodes.
package wire

import (
	"time"

	"google.golang.org/protobuf/proto"
)

// An Outcome says how a call ended.
type Outcome int

// The outcomes of a call.
const (
	Served   Outcome = iota // the status was OK or 200
	Rejected                // the node said that it is overloaded
	TimedOut                // there was no response before the deadline
	Failed                  // any other error
)

// A Call is one request. Clients never retry it.
type Call struct {
	Method   string        // the full name of a gRPC method, or an HTTP path
	Request  proto.Message // over HTTP it is posted as JSON, and nil makes a forward auth request
	Key      string        // the API key of a forward auth request
	Response proto.Message // filled in if the call is served; nil discards the response
	Deadline time.Time

	// Done is called exactly once, with an error if the outcome is Failed. It must not block or
	// use the client.
	Done func(Outcome, error)
}

// finish reports the outcome. Whatever arrives after the deadline counts as a timeout.
func (c *Call) finish(outcome Outcome, err error) {
	if !time.Now().Before(c.Deadline) {
		outcome, err = TimedOut, nil
	}
	c.Done(outcome, err)
}

// decode fills in c.Response from the body of a successful response.
func (c *Call) decode(body []byte, unmarshal func([]byte, proto.Message) error) (Outcome, error) {
	if c.Response != nil {
		if err := unmarshal(body, c.Response); err != nil {
			return Failed, err
		}
	}
	return Served, nil
}

// A Client sends calls to one node. It is safe for concurrent use.
type Client interface {
	// Send starts a call, and never waits for the network.
	Send(Call)
	// Close closes the connections. Call it when no call is in flight.
	Close()
}

// Do sends a call and waits until it has ended. It ignores call.Done.
func Do(client Client, call Call) (outcome Outcome, err error) {
	done := make(chan struct{})
	call.Done = func(o Outcome, e error) {
		outcome, err = o, e
		close(done)
	}
	client.Send(call)
	<-done
	return outcome, err
}
