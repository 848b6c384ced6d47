package peer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// appendFrame appends the encoded frame to b, and returns the longer b. It takes long for a merge request with a large state. It
// does not change f, and the result does not refer to f.
func appendFrame(b []byte, f *ownership.Frame) []byte {
	if !hasFlatPledges(f) {
		return appendGenerated(b, f)
	}
	rest := *f
	rest.PledgeRequests, rest.PledgeReplies = nil, nil
	return appendFlatPledges(appendGenerated(b, &rest), f)
}

// appendGenerated is appendFrame with the generated code alone.
func appendGenerated(b []byte, f *ownership.Frame) []byte {
	e := encoders.Get().(*encoder)
	defer e.release()
	var m peerv1.Frame
	m.Stamp, m.ReceivesNothing, m.Heartbeat = int64(f.Stamp), f.ReceivesNothing, e.heartbeatToProto(f.Heartbeat)
	e.requests = toMessages(e.requests, f.PledgeRequests, func(m *peerv1.PledgeRequest, r *ownership.PledgeRequest) {
		m.Partition, m.Number, m.Parent = uint32(r.Partition), r.Number, e.position(&r.Parent)
		m.HandedOver, m.Copy, m.HistoryMs = r.HandedOver, r.Copy, uint64(r.History)
	})
	e.replies = toMessages(e.replies, f.PledgeReplies, func(m *peerv1.PledgeReply, r *ownership.PledgeReply) {
		m.Partition, m.AskedAt, m.Number = uint32(r.Partition), int64(r.Asked), r.Number
		m.Granted, m.Complete, m.Seq = r.Granted, r.Complete, r.Seq
		m.Latest, m.LatestHistoryMs, m.Outranked = e.generation(&r.Latest), uint64(r.LatestHistory), r.Outranked
		m.LatestIdle = r.LatestIdle
	})
	m.VoteRequests = toMessages(nil, f.VoteRequests, func(m *peerv1.VoteRequest, r *ownership.VoteRequest) {
		m.Partition, m.Round, m.Purpose, m.Position = uint32(r.Partition), r.Round, peerv1.Purpose(r.Purpose), e.position(&r.Position)
		m.View, m.HistoryMs, m.DecidedLately = r.View, uint64(r.History), r.DecidedLately
		m.Stored, m.StoredWritten = e.position(&r.Stored.Position), r.Stored.Written
	})
	m.VoteReplies = toMessages(nil, f.VoteReplies, func(m *peerv1.VoteReply, r *ownership.VoteReply) {
		m.Partition, m.Round, m.Granted = uint32(r.Partition), r.Round, r.Granted
		m.Latest, m.LatestHistoryMs, m.Stored = e.generation(&r.Latest), uint64(r.LatestHistory), uint32(r.Stored)
	})
	m.Withdrawals = toMessages(nil, f.Withdrawals, func(m *peerv1.Withdrawal, w *ownership.Withdrawal) {
		m.Partition, m.Round = uint32(w.Partition), w.Round
	})
	m.Commits = toMessages(nil, f.Commits, func(m *peerv1.HandoffCommit, c *ownership.HandoffCommit) {
		m.Partition, m.Position, m.Copies = uint32(c.Partition), e.position(&c.Position), c.Copies
		m.PledgedAt, m.Epoch = int64(c.Pledged), uint32(c.Epoch)
		m.Checks = toMessages(nil, c.Checks, setRecentCheckMessage)
		m.Away, m.Logs, m.Idle = c.Away, toMessages(nil, c.Logs, e.setGenerationLog), c.Idle
	})
	m.CopyRemovals = toMessages(nil, f.CopyRemovals, func(m *peerv1.CopyRemoval, r *ownership.CopyRemoval) {
		m.Partition, m.Number = uint32(r.Partition), r.Number
	})
	m.RemovedCopies = toMessages(nil, f.RemovedCopies, func(m *peerv1.RemovedCopy, r *ownership.RemovedCopy) {
		m.Partition, m.Number = uint32(r.Partition), r.Number
	})
	m.MergeRequests = toMessages(nil, f.MergeRequests, e.setMergeRequest)
	m.MergeReplies = toMessages(nil, f.MergeReplies, func(m *peerv1.MergeReply, r *ownership.MergeReply) {
		m.Partition, m.Generation = uint32(r.Partition), e.generation(&r.Gen)
		m.First, m.Last, m.NeedsMore, m.Verdict = r.First, r.Last, r.NeedsMore, uint32(r.Verdict)
		m.NeedsWhole = r.NeedsWhole
	})
	m.PledgeRequests, m.PledgeReplies, m.Processes = e.requests, e.replies, e.processList()
	return appendMessage(b, m.SizeVT(), m.MarshalToSizedBufferVT)
}

// setMergeRequest sets m from r, and does not change r. It encodes a captured state, which may take long. m refers to the bytes
// in r and to the memory of e, so it must be encoded before e.release.
func (e *encoder) setMergeRequest(m *peerv1.MergeRequest, r *ownership.MergeRequest) {
	encoded := *r
	encoded.Encode()
	if o := r.Offer; o != nil {
		m.Partition = uint32(r.Partition)
		m.Offer = &peerv1.Offer{
			Position: e.position(&o.Position), Whole: o.Whole, State: encoded.State,
			HasHits: o.HasHits, HasLastingHits: o.HasLastingHits, HasForeignCosts: o.HasForeignCosts,
		}
		return
	}
	m.Partition, m.Generation, m.First, m.Last = uint32(r.Partition), e.generation(&r.Gen), r.First, r.Last
	m.Versions, m.State = toMessages(nil, r.Versions, e.setPosition), encoded.State
	m.Whole, m.HasUnlisted = encoded.Whole, r.HasUnlisted
	m.Changes, m.Earlier = toMessages(nil, r.Changes, e.setLogSegment), toMessages(nil, r.Earlier, e.setGenerationLog)
}

func (e *encoder) setLogSegment(m *peerv1.LogSegment, s *ownership.LogSegment) {
	m.Changes, m.Merged = e.changesToProto(&s.Changes), e.position(&s.Merged)
	if s.Replaces {
		m.Changes, m.Replacing = nil, m.Changes
	}
}

func (e *encoder) setGenerationLog(m *peerv1.GenerationLog, l *ownership.GenerationLog) {
	m.Generation, m.Parent, m.First, m.Last = e.generation(&l.Gen), e.position(&l.Parent), l.First, l.Last
	m.Changes, m.ShiftNs = toMessages(nil, l.Changes, e.setLogSegment), int64(l.Shift)
}

func setRecentCheckMessage(m *peerv1.RecentCheck, c *limiter.RecentCheck) {
	m.HashHi, m.HashLo = c.Hash.Words()
	m.Age = int64(c.Age)
}

func setRecentCheck(c *limiter.RecentCheck, m *peerv1.RecentCheck) {
	c.Hash, c.Age = limiter.RunHashOf(m.HashHi, m.HashLo), time.Duration(m.Age)
}

// heartbeatToProto returns the message for h, nil if h is nil. The message is e's own: the next call overwrites it.
func (e *encoder) heartbeatToProto(h *ownership.Heartbeat) *peerv1.Heartbeat {
	if h == nil {
		return nil
	}
	m := &e.heartbeat
	m.ResetVT()
	m.View, m.JustStarted, m.Draining = h.View, h.JustStarted, h.Draining
	m.TooFewMembers, m.EnoughMembers, m.HasFiles = h.TooFewMembers, h.EnoughMembers, h.HasFiles
	hasHistories := slices.ContainsFunc(h.Held, func(p ownership.HeldPartition) bool { return p.History > 0 })
	var previous ownership.HeldPartition
	for i, p := range h.Held {
		m.Held = append(m.Held, int32(p.Partition)-int32(previous.Partition))
		m.Numbers = append(m.Numbers, p.Number)
		if !p.Permitted {
			m.NotPermitted = append(m.NotPermitted, uint32(i))
		}
		if p.Idle {
			m.Idle = append(m.Idle, uint32(i))
		}
		if hasHistories {
			m.HistoryMs = append(m.HistoryMs, int64(p.History-previous.History))
		}
		previous = p
	}
	return m
}

// A frameDecoder decodes the frames of one stream, one after the other, into the same memory.
type frameDecoder struct {
	itemDecoder
	frame     ownership.Frame
	heartbeat ownership.Heartbeat
}

// decode returns the frame that is encoded in b, or nil and an error if b is not valid. The frame does not refer to b. The next
// call overwrites the frame, even if it fails.
func (d *frameDecoder) decode(b []byte) (*ownership.Frame, error) {
	flat := ownership.Frame{PledgeRequests: d.frame.PledgeRequests, PledgeReplies: d.frame.PledgeReplies}
	rest, isFlat := cutFlatPledges(b, &flat)
	if isFlat {
		d.frame.PledgeRequests, d.frame.PledgeReplies = nil, nil // or setFrame would clear them
	} else {
		rest = b
	}
	if err := d.decodeGenerated(rest); err != nil {
		return nil, fmt.Errorf("frame: %w", err)
	}
	if isFlat {
		d.frame.PledgeRequests, d.frame.PledgeReplies = flat.PledgeRequests, flat.PledgeReplies
	}
	return &d.frame, nil
}

// decodeGenerated sets d.frame with the generated code alone.
func (d *frameDecoder) decodeGenerated(b []byte) error {
	m := peerv1.FrameFromVTPool()
	if len(b) <= chunkSize { // the pool is not to keep more
		defer m.ReturnToVTPool()
	}
	if d.err = m.UnmarshalVTUnsafe(b); d.err == nil {
		d.begin(m.Processes)
		d.setFrame(m)
	}
	return d.err
}

// setFrame overwrites d.frame with what m has, and keeps no reference to m. d.begin must have been called with m.Processes. The
// caller must check d.err afterwards.
func (d *frameDecoder) setFrame(m *peerv1.Frame) {
	f := &d.frame
	f.Stamp, f.ReceivesNothing, f.Heartbeat = limiter.Instant(m.Stamp), m.ReceivesNothing, d.heartbeatOf(m.Heartbeat)
	f.PledgeRequests = fromMessages(f.PledgeRequests, m.PledgeRequests, func(r *ownership.PledgeRequest, m *peerv1.PledgeRequest) {
		r.Partition, r.Number, r.Parent = d.partition(m.Partition), m.Number, d.position(m.Parent)
		r.HandedOver, r.Copy, r.History = m.HandedOver, m.Copy, ownership.HistoryAge(m.HistoryMs)
	})
	f.PledgeReplies = fromMessages(f.PledgeReplies, m.PledgeReplies, func(r *ownership.PledgeReply, m *peerv1.PledgeReply) {
		r.Partition, r.Asked, r.Number = d.partition(m.Partition), limiter.Instant(m.AskedAt), m.Number
		r.Granted, r.Complete, r.Seq = m.Granted, m.Complete, m.Seq
		r.Latest, r.LatestHistory, r.Outranked = d.generation(m.Latest), ownership.HistoryAge(m.LatestHistoryMs), m.Outranked
		r.LatestIdle = m.LatestIdle
	})
	f.VoteRequests = fromMessages(nil, m.VoteRequests, func(r *ownership.VoteRequest, m *peerv1.VoteRequest) {
		r.Partition, r.Round, r.Purpose, r.Position = d.partition(m.Partition), m.Round, d.purpose(m.Purpose), d.position(m.Position)
		r.View, r.History, r.DecidedLately = m.View, ownership.HistoryAge(m.HistoryMs), m.DecidedLately
		r.Stored.Position, r.Stored.Written = d.position(m.Stored), m.StoredWritten
	})
	f.VoteReplies = fromMessages(nil, m.VoteReplies, func(r *ownership.VoteReply, m *peerv1.VoteReply) {
		r.Partition, r.Round, r.Granted = d.partition(m.Partition), m.Round, m.Granted
		r.Latest, r.LatestHistory = d.generation(m.Latest), ownership.HistoryAge(m.LatestHistoryMs)
		r.Stored = limiter.Exactness(clampUint8(m.Stored))
	})
	f.Withdrawals = fromMessages(nil, m.Withdrawals, func(w *ownership.Withdrawal, m *peerv1.Withdrawal) {
		w.Partition, w.Round = d.partition(m.Partition), m.Round
	})
	f.Commits = fromMessages(nil, m.Commits, func(c *ownership.HandoffCommit, m *peerv1.HandoffCommit) {
		c.Partition, c.Position = d.partition(m.Partition), d.position(m.Position)
		c.Pledged, c.Epoch = limiter.Instant(m.PledgedAt), limiter.Epoch(m.Epoch)
		c.Checks = fromMessages(nil, m.Checks, setRecentCheck)
		for _, name := range m.Copies {
			c.Copies = append(c.Copies, d.name(name, ""))
		}
		for _, name := range m.Away {
			c.Away = append(c.Away, d.name(name, ""))
		}
		c.Logs, c.Idle = fromMessages(nil, m.Logs, d.setGenerationLog), m.Idle
	})
	f.CopyRemovals = fromMessages(nil, m.CopyRemovals, func(r *ownership.CopyRemoval, m *peerv1.CopyRemoval) {
		r.Partition, r.Number = d.partition(m.Partition), m.Number
	})
	f.RemovedCopies = fromMessages(nil, m.RemovedCopies, func(r *ownership.RemovedCopy, m *peerv1.RemovedCopy) {
		r.Partition, r.Number = d.partition(m.Partition), m.Number
	})
	f.MergeRequests = fromMessages(nil, m.MergeRequests, d.setMergeRequest)
	f.MergeReplies = fromMessages(nil, m.MergeReplies, func(r *ownership.MergeReply, m *peerv1.MergeReply) {
		r.Partition, r.Gen = d.partition(m.Partition), d.generation(m.Generation)
		r.First, r.Last, r.NeedsMore, r.Verdict = m.First, m.Last, m.NeedsMore, ownership.Verdict(clampUint8(m.Verdict))
		r.NeedsWhole = m.NeedsWhole
	})
}

// setMergeRequest sets r from m, with copies of all bytes. A value that is not valid sets d.err.
func (d *frameDecoder) setMergeRequest(r *ownership.MergeRequest, m *peerv1.MergeRequest) {
	if o := m.Offer; o != nil {
		r.Partition, r.State = d.partition(m.Partition), bytes.Clone(o.State)
		r.Offer = &ownership.Offer{
			Position: d.position(o.Position), Whole: o.Whole,
			HasHits: o.HasHits, HasLastingHits: o.HasLastingHits, HasForeignCosts: o.HasForeignCosts,
		}
		return
	}
	r.Partition, r.Gen, r.First, r.Last = d.partition(m.Partition), d.generation(m.Generation), m.First, m.Last
	r.Versions, r.State = d.positions(m.Versions), bytes.Clone(m.State)
	r.Whole, r.HasUnlisted = bytes.Clone(m.Whole), m.HasUnlisted
	r.Changes, r.Earlier = fromMessages(nil, m.Changes, d.setLogSegment), fromMessages(nil, m.Earlier, d.setGenerationLog)
}

func (d *frameDecoder) setLogSegment(s *ownership.LogSegment, m *peerv1.LogSegment) {
	s.Changes, s.Merged, s.Replaces = changesOf(cmp.Or(m.Replacing, m.Changes)), d.position(m.Merged), m.Replacing != nil
	s.Bytes = bytes.Clone(s.Bytes)
}

func (d *frameDecoder) setGenerationLog(l *ownership.GenerationLog, m *peerv1.GenerationLog) {
	l.Gen, l.Parent, l.First, l.Last = d.generation(m.Generation), d.position(m.Parent), m.First, m.Last
	l.Changes, l.Shift = fromMessages(nil, m.Changes, d.setLogSegment), time.Duration(m.ShiftNs)
}

// purpose returns p as a Purpose. If p is not known it sets d.err, and the result is of no use.
func (d *frameDecoder) purpose(p peerv1.Purpose) ownership.Purpose {
	if p < peerv1.Purpose_PURPOSE_PROMOTE || p > peerv1.Purpose_PURPOSE_BEGIN {
		d.fail(fmt.Errorf("vote_requests.purpose: %d is not known", p))
	}
	return ownership.Purpose(p)
}

// heartbeatOf returns the heartbeat that m has, in the memory of the one before; nil if m is nil. If m is not valid, it sets
// d.err, and the result is nil or of no use.
func (d *frameDecoder) heartbeatOf(m *peerv1.Heartbeat) *ownership.Heartbeat {
	if m == nil {
		return nil
	}
	if len(m.Numbers) != len(m.Held) || len(m.HistoryMs) > 0 && len(m.HistoryMs) != len(m.Held) {
		d.fail(errors.New("heartbeat: numbers or history_ms are not as many as held"))
		return nil
	}
	held := d.heartbeat.Held[:0]
	var partition, history int64
	for i, step := range m.Held {
		if partition += int64(step); partition < 0 || partition > math.MaxUint16 {
			d.fail(errPartition)
		}
		if len(m.HistoryMs) > 0 {
			history += m.HistoryMs[i]
		}
		held = append(held, ownership.HeldPartition{
			Partition: limiter.PartitionID(partition), Number: m.Numbers[i], Permitted: true, History: ownership.HistoryAge(history),
		})
	}
	for _, i := range m.NotPermitted {
		if int64(i) >= int64(len(held)) {
			d.fail(errors.New("heartbeat.not_permitted: is beyond held"))
			return nil
		}
		held[i].Permitted = false
	}
	for _, i := range m.Idle {
		if int64(i) >= int64(len(held)) {
			d.fail(errors.New("heartbeat.idle: is beyond held"))
			return nil
		}
		held[i].Idle = true
	}
	d.heartbeat = ownership.Heartbeat{
		View: m.View, JustStarted: m.JustStarted, Draining: m.Draining,
		TooFewMembers: m.TooFewMembers, EnoughMembers: m.EnoughMembers, HasFiles: m.HasFiles, Held: held,
	}
	return &d.heartbeat
}
