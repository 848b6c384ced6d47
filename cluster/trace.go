package cluster

import "github.com/overten/sluice/cluster/peer"

// A Tracer begins spans for calls with a Trace, which is the parent. Both methods return the span's name and a function that ends
// the span with the call's answer. They return nil if the call is not to be traced. They must not block.
type Tracer interface {
	// Forward begins the span of a call that goes to the node to.
	Forward(c *peer.Call, to string) (*peer.Trace, func(peer.Answer))
	// Decide begins the span of a call that another node has forwarded to this one.
	Decide(c *peer.Call) (*peer.Trace, func(peer.Answer))
}

// spans has the functions that end the spans of calls, by the calls' indexes. nil has none.
type spans map[int]func(peer.Answer)

// end ends the span of call i, if it has one.
func (s spans) end(i int, a peer.Answer) {
	if end := s[i]; end != nil {
		end(a)
	}
}

// traceForward begins spans for calls that go to the node to, and names each in its call. Calls with one Trace, as those of a
// batch, have one span together, which the first of them carries: there may be 100,000. It overwrites the Trace of the calls, so
// pass copies. Only calls next to each other share a span. The caller must call end on the result, which may be nil, with each
// answer.
func (n *Node) traceForward(calls []*peer.Call, to string) (all spans) {
	if n.Tracer == nil {
		return nil
	}
	var last *peer.Trace
	for i, c := range calls {
		parent := c.Trace
		if parent == nil {
			continue
		}
		if parent == last {
			c.Trace = nil
			continue
		}
		last = parent
		all = all.add(i, c, func() (*peer.Trace, func(peer.Answer)) { return n.Tracer.Forward(c, to) })
	}
	return all
}

// traceDecide begins a span for each call that has a Trace, and replaces that Trace by the span. It is for calls that another
// node has forwarded. The caller must call end on the result, which may be nil, with each answer.
func (n *Node) traceDecide(calls []*peer.Call) (all spans) {
	if n.Tracer == nil {
		return nil
	}
	for i, c := range calls {
		if c.Trace != nil {
			all = all.add(i, c, func() (*peer.Trace, func(peer.Answer)) { return n.Tracer.Decide(c) })
		}
	}
	return all
}

// add calls begin, makes the span that it returns the Trace of c, and returns s with the span's end at index i. s may be nil. If
// begin returns no end, nothing changes.
func (s spans) add(i int, c *peer.Call, begin func() (*peer.Trace, func(peer.Answer))) spans {
	span, end := begin()
	if end == nil {
		return s
	}
	if s == nil {
		s = make(spans)
	}
	c.Trace, s[i] = span, end
	return s
}
