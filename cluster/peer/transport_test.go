package peer

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/testkit/testrand"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

func TestMessagesArriveInOrder(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b := nw.startPair(t)
		const n = 2000
		for i := range uint64(n) {
			a.Send("b", &ownership.Message{
				Frame:       &ownership.Frame{Stamp: limiter.Instant(i), CopyRemovals: []ownership.CopyRemoval{{Partition: 3, Number: i}}},
				Replication: &ownership.ReplicationBatch{Stamp: limiter.Instant(i), Deltas: []ownership.Delta{{Partition: 3, Number: i}}},
			})
		}
		testwait.Until(t, "all has arrived", func() bool { return len(b.receivedFrames()) == n && len(b.receivedBatches()) == n })
		for i, f := range b.receivedFrames() {
			if f.Stamp != limiter.Instant(i) || f.CopyRemovals[0].Number != uint64(i) {
				t.Fatalf("frame %d is %+v", i, f)
			}
		}
		for i, c := range b.receivedBatches() {
			if c.Deltas[0].Number != uint64(i) {
				t.Fatalf("copying %d is %+v", i, c)
			}
		}
	})
}

func TestLargeStateDelaysNoOtherMessage(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b := nw.startPair(t)
		state := make([]byte, 20<<20)
		for i, random := 0, testrand.New(t); i < len(state); i += 8 {
			binary.LittleEndian.PutUint64(state[i:], random.Uint64())
		}
		a.Send("b", &ownership.Message{
			Replication: &ownership.ReplicationBatch{
				Snapshots: []ownership.Snapshot{{Partition: 1, State: state}, {Partition: 2, State: []byte("small")}},
				Deltas:    []ownership.Delta{{Partition: 1, Number: 1}, {Partition: 2, Number: 2}, {Partition: 3, Number: 3}},
				Acks:      []ownership.Ack{{Partition: 4}},
			},
			Frame: &ownership.Frame{MergeRequests: []ownership.MergeRequest{{Partition: 9, State: state[:5<<20]}}},
		})
		a.Send("b", &ownership.Message{Frame: &ownership.Frame{CopyRemovals: []ownership.CopyRemoval{{Partition: 7}}}})
		type item struct {
			partition limiter.PartitionID
			what      string
		}
		var got []item
		testwait.Until(t, "all has arrived", func() bool {
			got = nil
			for _, c := range b.receivedBatches() {
				for _, s := range c.Snapshots {
					got = append(got, item{s.Partition, "state"})
				}
				for _, d := range c.Deltas {
					got = append(got, item{d.Partition, "delta"})
				}
				for _, a := range c.Acks {
					got = append(got, item{a.Partition, "ack"})
				}
			}
			return len(got) == 6 && len(b.receivedFrames()) == 2
		})
		at := func(p limiter.PartitionID, what string) int { return slices.Index(got, item{p, what}) }
		if at(1, "state") > at(1, "delta") || at(2, "state") > at(2, "delta") {
			t.Errorf("a change overtook the state that it follows: %v", got)
		}
		if at(3, "delta") > at(1, "state") || at(4, "ack") > at(1, "state") {
			t.Errorf("others waited for a large state: %v", got)
		}
		for _, c := range b.receivedBatches() {
			for _, s := range c.Snapshots {
				if s.Partition == 1 && !bytes.Equal(s.State, state) {
					t.Error("the large state has changed")
				}
			}
		}
		frames := b.receivedFrames()
		if len(frames[0].CopyRemovals) != 1 || !bytes.Equal(frames[1].MergeRequests[0].State, state[:5<<20]) {
			t.Error("a frame waited for a larger one, or that has changed")
		}
	})
}

func TestFullOutboxRestartsReplication(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b := nw.startPair(t)
		b.mu.Lock()
		b.block = make(chan struct{})
		b.mu.Unlock()
		before := a.restartCount()
		state := make([]byte, 1<<20)
		for i := range 200 { // more than fits the queue and all buffers on the way
			a.Send("b", &ownership.Message{
				Replication: &ownership.ReplicationBatch{Snapshots: []ownership.Snapshot{{Partition: limiter.PartitionID(i), State: state}}},
				Frame:       &ownership.Frame{MergeRequests: []ownership.MergeRequest{{State: state}}},
			})
		}
		close(b.block)
		testwait.Until(t, "the replication stream began anew", func() bool { return a.restartCount() > before })
		testwait.Until(t, "all is connected again", func() bool { return a.connected("b") })
		a.Send("b", &ownership.Message{Frame: &ownership.Frame{CopyRemovals: []ownership.CopyRemoval{{Partition: 999}}}})
		testwait.Until(t, "messages arrive again", func() bool {
			// A stream that began amid the flood has overflowed too. So send once on each new one, as a node does.
			if now := a.restartCount(); now > before {
				before = now
				a.Send("b", &ownership.Message{Replication: &ownership.ReplicationBatch{Acks: []ownership.Ack{{Partition: 999}}}})
			}
			return slices.ContainsFunc(b.receivedBatches(), func(c *ownership.ReplicationBatch) bool { return len(c.Acks) == 1 }) &&
				slices.ContainsFunc(b.receivedFrames(), func(f *ownership.Frame) bool { return len(f.CopyRemovals) == 1 })
		})
		if copies, frames := len(b.receivedBatches()), len(b.receivedFrames()); copies >= 200 || frames >= 200 {
			t.Errorf("all of %d copies and %d frames had room", copies-1, frames-1)
		}
	})
}

func TestEndOfProcessIsReported(t *testing.T) {
	a, b := realSockets.startPair(t)
	b.stop()
	testwait.Until(t, "the end of b is reported", func() bool { return slices.Contains(a.endedProcesses(), Address{Name: "b", Addr: "1"}) })
	if n := len(a.endedProcesses()); n != 1 {
		t.Errorf("reported %d times", n)
	}
}

func TestEndOfProcessIsReportedAfterItsMessages(t *testing.T) {
	a := realSockets.start(t, "a", 1)
	cmd, addr := startChild(t, a.addr)
	a.SetPeers([]Address{{Name: "child", Addr: addr}})
	testwait.Until(t, "a thousand changes have arrived", func() bool { return len(a.receivedBatches()) >= 1000 })
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the end of the child is reported", func() bool { return len(a.endedProcesses()) > 0 })
	copies := a.receivedBatches()
	a.mu.Lock()
	events := a.events
	a.mu.Unlock()
	if events[len(events)-1] != "end of child" {
		t.Errorf("%d batches were handled, the last event was %q", len(copies), events[len(events)-1])
	}
	if got := a.endedProcesses(); got[0] != (Address{Name: "child", Addr: "5"}) {
		t.Errorf("ended: %v", got)
	}
}

// The end of a process is not reported while the Handler still handles one of its messages.
func TestEndOfProcessWaitsForTheHandler(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b := nw.startPair(t)
		a.mu.Lock()
		a.block = make(chan struct{})
		a.mu.Unlock()
		b.Send("a", &ownership.Message{Replication: &ownership.ReplicationBatch{Acks: []ownership.Ack{{Partition: 1}}}})
		b.stop()
		time.Sleep(2 * maxRetryDelay)
		close(a.block)
		testwait.Until(t, "the end of b is reported", func() bool { return len(a.endedProcesses()) > 0 })
		a.mu.Lock()
		defer a.mu.Unlock()
		if want := []string{"copying b", "end of b"}; !slices.Equal(a.events, want) {
			t.Errorf("the events are %q, want %q", a.events, want)
		}
	})
}

// A refused connection at an address where a node was never reached is no proof that its process has ended: the node
// may advertise a wrong address, and have dialled itself.
func TestProcessWithAWrongAddressIsNotReportedAsEnded(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b := nw.start(t, "a", 1), nw.start(t, "b", 1)
		nobody := nw.listen(t, "127.0.0.1:0")
		wrong := nobody.Addr().String()
		nobody.Close()
		a.SetPeers([]Address{{Name: "b", Addr: wrong}})
		b.SetPeers([]Address{{Name: "a", Addr: a.addr}})
		n := a.findNode("b")
		streams := func() int {
			n.mu.Lock()
			defer n.mu.Unlock()
			return n.openStreams
		}
		testwait.Until(t, "b has dialled a", func() bool { return streams() == int(streamKinds) })
		b.stop()
		testwait.Until(t, "the streams of b have ended", func() bool { return streams() == 0 })
		n.handleDialError(wrong, n.streamChangeCount(), syscall.ECONNREFUSED)
		if ended := a.endedProcesses(); len(ended) > 0 {
			t.Errorf("reported as ended: %v", ended)
		}
	})
}

func TestHangingProcessIsNotReportedAsEnded(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b := nw.start(t, "a", 1), nw.start(t, "b", 1)
		r := nw.connectThroughRelay(t, a, b)
		r.setPaused(true)
		r.l.Close() // and nobody could connect
		// When a notices the silence it dials again and is refused, but streams from b are open.
		testwait.Until(t, "it tried in vain", func() bool { return len(a.log.Lines("connection refused")) > 2 })
		if gone := a.endedProcesses(); len(gone) > 0 {
			t.Errorf("ended: %v", gone)
		}
	})
}

// A connection that carries nothing any more, and that neither side is told of, is closed and dialled again,
// whatever it is for. Otherwise the partitions that one of the two nodes holds and the other copies would not
// be decided any more.
func TestSilentConnectionIsReplaced(t *testing.T) {
	for i := range int(streamKinds) {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw *network) {
				a, b := nw.start(t, "a", 1), nw.start(t, "b", 1)
				r := nw.connectThroughRelay(t, a, b)
				synctest.Wait()
				r.blackhole(i)
				began := time.Now()
				time.Sleep(slices.Min(silenceTimeout[:]))
				if synctest.Wait(); r.accepted() > int(streamKinds) {
					t.Errorf("a has dialled again after only %v", time.Since(began))
				}
				longest := slices.Max(silenceTimeout[:])
				synctest.Sleep(longest + silenceStep - time.Since(began))
				b.Send("a", &ownership.Message{Frame: new(ownership.Frame), Replication: &ownership.ReplicationBatch{Acks: []ownership.Ack{{Partition: 1}}}})
				answer := a.forwardOne("b", &Call{Kind: Check, Tier: "t"})
				synctest.Wait()
				if frames, batches := len(a.receivedFrames()), len(a.receivedBatches()); frames != 1 || batches != 1 || !answer.Decision.Allowed {
					t.Errorf("after %v: %d frames and %d batches have arrived, and the answer is %+v", time.Since(began), frames, batches, answer)
				}
			})
		})
	}
}

// A node that accepts connections and then ends the stream is dialled again only after a delay, whatever other
// streams begin and end meanwhile. Otherwise two nodes that refuse each other would do nothing else.
func TestRefusedStreamsAreRetriedWithDelay(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		var dials atomic.Int64
		countDials := func(c *Config) {
			c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if dials.Add(1) > 1000 { // dialling without a delay would keep the bubble busy for ever
					<-ctx.Done()
				}
				return nw.dial(ctx, addr)
			}
		}
		a, b := nw.start(t, "a", 5), nw.start(t, "b", 1, countDials)
		connectAll(t, a, b)
		// Another process of a, with a lower boot number: b says hello, and refuses its streams.
		earlier := nw.start(t, "a", 3, countDials)
		dials.Store(0)
		b.SetPeers([]Address{{Name: "a", Addr: earlier.addr}})
		earlier.SetPeers([]Address{{Name: "b", Addr: b.addr}})
		expect := func(tries int64) {
			t.Helper()
			if synctest.Wait(); dials.Load() != 2*tries*int64(streamKinds) {
				t.Fatalf("%d connections were dialled, want %d for each stream of both nodes", dials.Load(), tries)
			}
		}
		tries := int64(2) // the first retry follows at once
		expect(tries)
		for _, delay := range []time.Duration{20, 40, 80, 160, 320, 500, 500} {
			time.Sleep(delay*time.Millisecond - 1)
			expect(tries)
			time.Sleep(time.Nanosecond)
			tries++
			expect(tries)
		}
		if len(earlier.log.Lines("later process")) == 0 {
			t.Errorf("the log does not say why it is refused:\n%s", earlier.log)
		}
	})
}

func TestANodeThatHasStartedIsDialledWithoutDelay(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		starting, member := nw.start(t, "a", 0), nw.start(t, "b", 1)
		member.SetPeers([]Address{{Name: "a", Addr: starting.addr}})
		time.Sleep(time.Second) // the delay has grown to its limit
		starting.SetBoot(5)
		starting.SetPeers([]Address{{Name: "b", Addr: member.addr}})
		synctest.Wait()
		for kind, d := range member.nodes["a"].dialers {
			if !d.helloAccepted.Load() {
				t.Errorf("the stream for %v still waits for its next attempt", streamKind(kind))
			}
		}
	})
}

func TestNodesThatDoNotFitAreRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b, c := nw.start(t, "a", 1), nw.start(t, "b", 1), nw.start(t, "c", 1, withFingerprint(8))
		a.SetPeers([]Address{{Name: "x", Addr: b.addr}, {Name: "c", Addr: c.addr}})
		testwait.Until(t, "the reasons are logged", func() bool {
			return len(a.log.Lines(`this is node \"b\", not \"x\"`)) == 1 && len(a.log.Lines("the cluster secrets (--key-file) differ")) == 1
		})
		a.Send("x", &ownership.Message{Frame: new(ownership.Frame)})
		twin := nw.start(t, "b", 9)
		b.SetPeers([]Address{{Name: "a", Addr: twin.addr}})
		twin.SetPeers([]Address{{Name: "c", Addr: b.addr}})
		testwait.Until(t, "the twin is refused", func() bool { return len(b.log.Lines("there are two nodes named")) > 0 })
		testwait.Until(t, "b learns of a higher boot", func() bool {
			b.mu.Lock()
			defer b.mu.Unlock()
			return slices.Contains(b.newer, 9)
		})
		if len(b.receivedFrames()) > 0 || a.connected("c") {
			t.Error("nodes that do not fit together talk")
		}
	})
}

func TestOutdatedProcessIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a := nw.start(t, "a", 1)
		l := nw.listen(t, "127.0.0.1:0")
		b := nw.startAt(t, l, "b", 5)
		connectAll(t, a, b)
		b.stop()
		testwait.Until(t, "the end of b is reported", func() bool { return len(a.endedProcesses()) == 1 })
		// It comes back elsewhere with a lower boot, by mistake.
		again := nw.start(t, "b", 3)
		again.SetPeers([]Address{{Name: "a", Addr: a.addr}})
		a.SetPeers([]Address{{Name: "b", Addr: again.addr}})
		testwait.Until(t, "it learns of the higher one", func() bool {
			again.mu.Lock()
			defer again.mu.Unlock()
			return slices.Contains(again.newer, 5)
		})
		if a.connected("b") {
			t.Error("an earlier process is talked to")
		}
		again.SetBoot(6)
		testwait.Until(t, "they are connected", func() bool { return a.connected("b") && again.connected("a") })
		a.Send("b", &ownership.Message{Frame: new(ownership.Frame)})
		testwait.Until(t, "frames arrive", func() bool { return len(again.receivedFrames()) == 1 })
		again.stop()
		testwait.Until(t, "the end of that process is reported too", func() bool { return slices.Contains(a.endedProcesses(), Address{Name: "b", Addr: "6"}) })
	})
}

func TestUnlistedNodesStayConnected(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b := nw.startPair(t)
		a.SetPeers(nil)
		a.Send("b", &ownership.Message{Frame: new(ownership.Frame)})
		testwait.Until(t, "it is heard all the same", func() bool { return len(b.receivedFrames()) == 1 })
		b.stop()
		testwait.Until(t, "its end is reported, and it is forgotten", func() bool { return len(a.endedProcesses()) == 1 && a.findNode("b") == nil })
	})
}

func TestNodeMovesToAnotherAddress(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b := nw.startPair(t)
		r := nw.newRelay(t, b.addr)
		a.SetPeers([]Address{{Name: "b", Addr: r.addr}})
		testwait.Until(t, "it is connected there", func() bool { return r.accepted() >= int(streamKinds) && a.connected("b") })
		b.Send("a", &ownership.Message{Frame: new(ownership.Frame)})
		testwait.Until(t, "frames arrive", func() bool { return len(a.receivedFrames()) == 1 })
		restarts := b.restartCount()
		r.closeConnections()
		testwait.Until(t, "the replication stream began anew", func() bool { return b.restartCount() > restarts && a.connected("b") })
		if len(a.endedProcesses()) > 0 {
			t.Error("a node that can be reached is reported as ended")
		}
	})
}

func TestLargeMessagesAreAssembled(t *testing.T) {
	var delivered []string
	r := messageAssembler{deliver: func(b []byte, _ bool) error {
		delivered = append(delivered, string(b))
		return nil
	}}
	for _, p := range []*envelope{
		{Messages: [][]byte{[]byte("1")}},
		{Chunk: &peerv1.Chunk{Data: []byte("2a")}},
		{Messages: [][]byte{[]byte("3")}},
		{Chunk: &peerv1.Chunk{Data: []byte("2b"), Last: true}},
	} {
		if err := r.add(p); err != nil {
			t.Fatal(err)
		}
	}
	if got := strings.Join(delivered, " "); got != "1 3 2a2b" {
		t.Errorf("got %q", got)
	}
	if _, err := decodeFrame([]byte{0xff}); err == nil {
		t.Error("malformed bytes are decoded")
	}
	if fmt.Sprint(frameStream, replicationStream, callStream) != "frames copies calls" {
		t.Error("kinds have no names")
	}
}
