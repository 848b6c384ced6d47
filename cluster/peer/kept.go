package peer

import (
	"strings"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// KeepDelay is how long [Transport.Keep] waits for a message with calls, before it sends one of its own.
const KeepDelay = 5 * time.Millisecond

// maxKeptSize limits the bytes of kept leases that wait for one node.
const maxKeptSize = 128 << 10

// Keep tells a holder that a pending lease won't be given back. It never blocks, and gets no answer.
// The notice arrives before any call that is forwarded later. If it is lost, the holder treats the
// lease as pending for up to limiter.MinTTL.
func (t *Transport) Keep(to string, l limiter.KeptLease) {
	if n := t.findNode(to); n != nil {
		n.forwarder.keep(l)
	}
}

func (f *forwarder) keep(l limiter.KeptLease) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case !f.connected || len(f.kept) >= maxKeptSize:
		return
	case len(f.kept) > 0:
	case f.keptTimer == nil:
		f.keptTimer = time.AfterFunc(KeepDelay, f.wake.Raise)
	default:
		f.keptTimer.Reset(KeepDelay)
	}
	f.kept = appendKept(f.kept, l)
}

// takeKeptLocked moves the waiting notices to m, a ForwardRequest that may be nil, and returns that.
func (f *forwarder) takeKeptLocked(m rawMessage, now limiter.Instant) rawMessage {
	if len(f.kept) == 0 {
		return m
	}
	if m == nil {
		m = appendStamp(nil, now)
	}
	m, f.kept = append(m, f.kept...), f.kept[:0]
	f.keptTimer.Stop()
	return m
}

// appendKept appends l to b, a part of an encoded ForwardRequest.
func appendKept(b []byte, l limiter.KeptLease) []byte {
	m := peerv1.KeptLease{Key: keyToProto(l.Key), NoSlot: l.NoSlot, Meters: l.Meters}
	m.RunHi, m.RunLo = l.Run.Words()
	request := peerv1.ForwardRequest{Kept: []*peerv1.KeptLease{&m}}
	return appendMessage(b, request.SizeVT(), request.MarshalToSizedBufferVT)
}

// keptOf converts the kept leases of a request. The result shares no memory with the message.
func keptOf(messages []*peerv1.KeptLease) (all []limiter.KeptLease, err error) {
	for _, m := range messages {
		l := limiter.KeptLease{Run: limiter.RunHashOf(m.RunHi, m.RunLo), NoSlot: m.NoSlot}
		if l.Key, err = keyOf(m.Key); err != nil {
			return nil, err
		}
		if len(m.Meters) > contract.MaxMeters {
			return nil, errCallMeters
		}
		for _, name := range m.Meters {
			l.Meters = append(l.Meters, strings.Clone(name))
		}
		all = append(all, l)
	}
	return all, nil
}
