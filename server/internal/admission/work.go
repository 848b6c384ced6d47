package admission

// Work is measured in checks of a batch.
const (
	callCost    = 32           // of a call with one check, most of which is spent on the protocol
	messageCost = callCost / 4 // of a stream's message with one check

	// For each key of a call in a stream's message.
	sharedCheckCost = callCost / 2
	sharedRunCost   = callCost
)

// Work describes what a call asks of the node. It is read only when the call is submitted.
type Work struct {
	Checks int
	Bytes  int // of a batch's message
	// Acquires says that the call asks for a lease. That costs about as much as a second call, because
	// the response waits for the replica.
	Acquires bool
	streamed bool
	shared   bool // it is one of the calls in a stream's message
}

func (w Work) cost() int {
	if w.shared && w.Acquires {
		return w.Checks * sharedRunCost
	}
	if w.shared {
		return w.Checks * sharedCheckCost
	}
	first := callCost
	if w.Acquires {
		first = 2 * callCost
	} else if w.streamed {
		first = messageCost
	}
	return first + max(w.Checks-1, 0)
}
