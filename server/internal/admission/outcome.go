package admission

// An Outcome says that a call is admitted, or why it is rejected.
type Outcome uint8

// The outcomes. All but the first two mean that a node is overloaded.
const (
	Admitted     Outcome = iota
	Paused               // The node was stopped, or got no CPU time for a moment.
	ReadLate             // It had already waited too long in its socket.
	LongQueue            // The calls ahead of it would take too long.
	InFlight             // The node already works on as many calls as it can finish in time.
	QueueTimeout         // It was queued, and its turn came too late.
	Canceled             // Its caller gave up before it was decided.
	Memory               // The queue has no room for its message.
	Renewals             // It would delay the renewals on its connection until a lease expires.

	// Package decide reports these two, for calls that were admitted.
	Deadline // The call ran out of time on an overloaded node, before anything was counted.
	Leader   // The leader of its key had no time for it.

	// Outcomes is the number of outcomes.
	Outcomes
)

// String returns the outcome's name in metrics and logs.
func (o Outcome) String() string {
	return [Outcomes]string{
		Admitted: "admitted", Paused: "paused", ReadLate: "read_late", LongQueue: "long_queue", InFlight: "in_flight",
		QueueTimeout: "queue_timeout", Canceled: "canceled", Memory: "memory", Renewals: "renewals",
		Deadline: "deadline", Leader: "leader",
	}[o]
}
