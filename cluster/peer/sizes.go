package peer

import (
	"slices"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// Upper bounds of what an item takes when it is encoded, in bytes, without the names and bytes in it.
const (
	itemOverhead    = 96
	recentCheckSize = 32
	heldSize        = 20 // a partition in a heartbeat
)

// generationSize returns an upper bound of the encoded size of g in bytes, with its process.
func generationSize(g ownership.Generation) int { return len(g.Name) + 48 }

// changesSize returns an upper bound of the encoded size of c, in bytes.
func changesSize(c *limiter.Changes) int { return itemOverhead + len(c.Bytes) }

func segmentsSize(segments []ownership.LogSegment) (n int) {
	for i := range segments {
		n += changesSize(&segments[i].Changes) + generationSize(segments[i].Merged.Gen)
	}
	return n
}

func logsSize(logs []ownership.GenerationLog) (n int) {
	for i := range logs {
		n += itemOverhead + generationSize(logs[i].Gen) + generationSize(logs[i].Parent.Gen) + segmentsSize(logs[i].Changes)
	}
	return n
}

// positionsSize returns an upper bound of the encoded size of ps in bytes, with their processes.
func positionsSize(ps []ownership.Position) int {
	n := 0
	for i := range ps {
		n += itemOverhead + generationSize(ps[i].Gen)
	}
	return n
}

// maxFrameSize returns an upper bound of the encoded size of f, in bytes. It is itemOverhead for a frame without a
// heartbeat and items: by that addFrame knows an empty one.
func maxFrameSize(f *ownership.Frame) int {
	n := itemOverhead * (1 + len(f.PledgeRequests) + len(f.PledgeReplies) + len(f.VoteRequests) + len(f.VoteReplies) + len(f.Withdrawals) +
		len(f.Commits) + len(f.CopyRemovals) + len(f.RemovedCopies) + len(f.MergeRequests) + len(f.MergeReplies))
	if f.Heartbeat != nil {
		n += heldSize * (1 + len(f.Heartbeat.Held))
	}
	for i := range f.PledgeRequests {
		n += generationSize(f.PledgeRequests[i].Parent.Gen)
	}
	for i := range f.PledgeReplies {
		n += generationSize(f.PledgeReplies[i].Latest)
	}
	for i := range f.VoteRequests {
		n += generationSize(f.VoteRequests[i].Position.Gen) + itemOverhead + generationSize(f.VoteRequests[i].Stored.Position.Gen)
	}
	for i := range f.VoteReplies {
		n += generationSize(f.VoteReplies[i].Latest)
	}
	for i := range f.Commits {
		n += generationSize(f.Commits[i].Position.Gen) + recentCheckSize*len(f.Commits[i].Checks) + logsSize(f.Commits[i].Logs)
		for _, name := range slices.Concat(f.Commits[i].Copies, f.Commits[i].Away) {
			n += len(name) + 4
		}
	}
	for i := range f.MergeRequests {
		r := &f.MergeRequests[i]
		n += generationSize(r.Gen) + positionsSize(r.Versions) + len(r.State) + len(r.Whole)
		if r.Captured != nil {
			n += r.Captured.Size()
		}
		if r.CapturedWhole != nil {
			n += r.CapturedWhole.Size()
		}
		if r.Offer != nil {
			n += itemOverhead + generationSize(r.Offer.Position.Gen)
		}
		n += segmentsSize(r.Changes) + logsSize(r.Earlier)
	}
	for i := range f.MergeReplies {
		n += generationSize(f.MergeReplies[i].Gen)
	}
	return n
}

// maxSnapshotSize returns an upper bound of the encoded size of s, in bytes.
func maxSnapshotSize(s *ownership.Snapshot) int {
	n := itemOverhead + generationSize(s.Position.Gen) + positionsSize(s.Versions) + len(s.State)
	if s.Captured != nil {
		n += s.Captured.Size()
	}
	return n
}

// maxDeltaSize returns an upper bound of the encoded size of d, in bytes.
func maxDeltaSize(d *ownership.Delta) int {
	return itemOverhead + changesSize(&d.Changes) + generationSize(d.Merged.Gen)
}

// maxAckSize returns an upper bound of the encoded size of a, in bytes.
func maxAckSize(a *ownership.Ack) int { return itemOverhead + generationSize(a.Position.Gen) }
