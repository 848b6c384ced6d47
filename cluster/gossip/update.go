package gossip

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// Update sends new metadata of this node to all members: that it drains, a higher boot number, another policy. It does not wait
// until they have received it. It returns an error if the name or what members must agree on differs, and ErrStopped after Leave
// or Shutdown. m replaces all of the metadata, and its Gossip is ignored. Metadata that is too long is an error too. After an
// error nothing has changed. It locks g.updating and g.mu, and repeats the message by itself.
func (g *Gossip) Update(m Meta) error {
	return g.change(func(own *Meta) {
		m.Gossip, m.knowsOldNodes = "", own.knowsOldNodes
		*own = m
	})
}

// change is Update for the result of an edit of the current metadata.
func (g *Gossip) change(edit func(*Meta)) error {
	g.updating.Lock()
	defer g.updating.Unlock()
	g.mu.Lock()
	m := g.meta
	g.mu.Unlock()
	edit(&m)
	b, err := m.encode()
	if err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	g.mu.Lock()
	if g.down || g.left != nil {
		g.mu.Unlock()
		return ErrStopped
	}
	if m.Name != g.meta.Name {
		g.mu.Unlock()
		return fmt.Errorf("gossip: name: cannot change from %q to %q", g.meta.Name, m.Name)
	}
	if err := incompatible(g.meta, m); err != nil {
		g.mu.Unlock()
		return fmt.Errorf("gossip: what members must agree on cannot change: %w", err)
	}
	g.meta, g.encoded = m, b
	g.mu.Unlock()
	g.spread()
	g.updated.Raise()
	return nil
}

// spread queues the current metadata of this node for all members.
func (g *Gossip) spread() {
	// The only possible error says that the message was not sent within this time. It will be sent.
	_ = g.list.UpdateNode(time.Nanosecond)
}

// repetitions are the pauses, in intervals of gossip, after which new metadata is sent again. Packets may be lost, and
// memberlist's queue sometimes drops a message when it has several of one length, as when all nodes drain or reload their
// policy at once. Members ignore what they know.
var repetitions = []int{5, 10, 20, 40}

// repeatLoop sends the metadata of this node again after each Update, with the pauses in repetitions. It blocks until ctx ends:
// Start runs it in one goroutine.
func (g *Gossip) repeatLoop(ctx context.Context) {
	again := time.NewTimer(0)
	again.Stop()
	defer again.Stop()
	var left []int
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.updated:
			left = repetitions
		case <-again.C:
			g.repeat()
			left = left[1:]
		}
		if len(left) > 0 {
			wait := time.Duration(left[0]) * g.config.Timing.Gossip
			again.Reset(wait/2 + rand.N(wait)) // not when the others do
		}
	}
}

// repeat queues the metadata of this node for all members again, unless Leave or Shutdown was called. It takes g.updating and
// g.mu: neither may be held.
func (g *Gossip) repeat() {
	g.updating.Lock()
	defer g.updating.Unlock()
	g.mu.Lock()
	over := g.down || g.left != nil
	g.mu.Unlock()
	if !over {
		g.spread()
	}
}
