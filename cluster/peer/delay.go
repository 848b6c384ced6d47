package peer

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// delayMemory is about how far back delays.usual reaches.
const delayMemory = 200 * time.Millisecond

// delays tracks by how much the messages of a stream are slower than the fastest one. That includes
// their time in sockets and waiting for a processor, but not the network's own latency.
type delays struct {
	usual time.Duration // averaged over time
	at    limiter.Instant
}

// observe notes the delay of a message that arrives now, and returns the Call.ReturnTime of its calls.
// If delays are usual, the nodes are short of CPU time and the way back will be slow too, even if this
// message was fast. After a single pause it won't. An answer waits twice: for the other node to read it,
// and then to pass it on.
func (d *delays) observe(delay time.Duration, now limiter.Instant) time.Duration {
	passed := min(max(now.Sub(d.at), 0), delayMemory)
	if min(passed, delay) >= delayMemory/2 { // the first message after a pause
		delay = 0
	}
	delay = min(delay, delayMemory/2) // more is a backlog, which answers don't go through
	// In a gap between messages, the delay is known only for as long as this one has waited.
	delayed := float64(delay) * float64(min(passed, delay, delayMemory/8))
	d.usual += time.Duration((delayed - float64(d.usual)*float64(passed)) / float64(delayMemory))
	d.at = now
	return 2 * (d.usual + min(d.usual, delay))
}
