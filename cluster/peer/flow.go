package peer

import "slices"

// The other node decides the calls of a stream in their order. So a client that sends batches faster
// than that would make every other client's calls wait behind its own. To prevent that, only
// flowWindow calls of one Call.Flow are queued or sent at a time, and further ones are held back.
//
// Each node has its own windows, so a node that is slow holds up no calls for the others.
const (
	flowWindow   = 2048   // a few milliseconds of work for the other node
	maxHeldCalls = 65_536 // of all flows together
)

// flows has the flows with calls for one node. forwarder.mu guards it.
type flows struct {
	byKey map[any]*flow // those with active calls
	held  int
}

// A flow has held calls only while its window is full.
type flow struct {
	active int // calls that are queued or sent
	held   []pendingCall
}

// enter takes a place in the window of c's flow. It returns false if there is none. A call without
// a flow always has a place.
func (s *flows) enter(c *Call) bool {
	if c.Flow == nil {
		return true
	}
	f := s.byKey[c.Flow]
	if f == nil {
		if s.byKey == nil {
			s.byKey = make(map[any]*flow)
		}
		f = new(flow)
		s.byKey[c.Flow] = f
	}
	if f.active == flowWindow {
		return false
	}
	f.active++
	return true
}

// hold keeps a call for which enter has found no place. It returns false if too many are held.
func (s *flows) hold(c pendingCall) bool {
	if s.held == maxHeldCalls {
		return false
	}
	f := s.byKey[c.call.Flow]
	f.held = append(f.held, c)
	s.held++
	return true
}

// leave gives up the place of c. If its flow has a held call, that takes the place, and the caller
// must queue it.
func (s *flows) leave(c *Call) (next pendingCall, ok bool) {
	if c.Flow == nil {
		return next, false
	}
	f := s.byKey[c.Flow]
	if len(f.held) > 0 {
		next, f.held[0] = f.held[0], pendingCall{}
		f.held = f.held[1:]
		s.held--
		return next, true
	}
	if f.active--; f.active == 0 {
		delete(s.byKey, c.Flow)
	}
	return next, false
}

// deleteHeld removes the held calls for which pred returns true.
func (s *flows) deleteHeld(pred func(pendingCall) bool) {
	s.held = 0
	for _, f := range s.byKey {
		f.held = slices.DeleteFunc(f.held, pred)
		s.held += len(f.held)
	}
}
