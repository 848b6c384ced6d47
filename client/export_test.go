package client

import "time"

// DelayProbes makes c find that its process is late by d() at each probe. No probe may be running.
func DelayProbes(c *Client, d func() time.Duration) { c.delays.probe = func() { time.Sleep(d()) } }

// CallsInFlightPerKey is how many calls of one key are sent at a time.
const CallsInFlightPerKey = sharedSlots + ownSlots

// QueuedKeys returns how many keys have a queue.
func QueuedKeys(c *Client) int {
	c.queues.mu.Lock()
	defer c.queues.mu.Unlock()
	return len(c.queues.queues)
}

// StreamQueues is how many checks can wait for the streams of a single node.
const StreamQueues = maxStreams * maxChecksPerMessage

// StallStreams gives the first node streams that send nothing.
func StallStreams(c *Client) {
	n := c.seeds[0]
	for i := range n.streams {
		n.streams[i].Store(newStream(n))
	}
	n.callStream.Store(newStream(n))
}

// CallQueue is how many other calls can wait for a node's stream.
const CallQueue = maxChecksPerMessage

// RetireStreams makes the first node use new streams, as after a reconnect.
func RetireStreams(c *Client) { c.seeds[0].retireStreams() }

// MaxLookupCalls is how many calls wait for key lookups at one node.
const MaxLookupCalls = maxLookupCalls

// UseUpRetryBudget empties the retry budget of c, and returns how many retries were left.
func UseUpRetryBudget(c *Client) (retries int) {
	for c.budget.spend() {
		retries++
	}
	return retries
}

// AvoidedNodes returns how many nodes c avoids because they were silent.
func AvoidedNodes(c *Client) (avoided int) {
	for _, n := range c.topology.Load().nodes {
		if n.avoidedUntil.Load() != 0 {
			avoided++
		}
	}
	return avoided
}

// TakenWaitingPlaces returns how many places the waiting calls of c have.
func TakenWaitingPlaces(c *Client) int {
	if c.room == nil {
		return 0
	}
	return int(c.room.taken.Load())
}
