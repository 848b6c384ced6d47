package limiter

// Readers reject unknown kinds and flags. Two extensions let a later release add data all the same,
// if it is safe for this release to ignore. Data that is not safe to ignore needs an ability: see
// package peer. Both consist of fields, each with a varint tag, a varint length and that many bytes.
//
//   - A skippable record is one field, which readers drop unless they know its tag. In changes it is
//     a change of the kind changeSkippable, and has a sequence number like any other. In a snapshot it
//     follows the byte snapSkippable, in the place of a key.
//   - Attachments belong to a lease with flagAttachments, and follow its flags: a varint length, and
//     fields of that total length. Readers keep them with the lease and write them with it.
//
// This release defines no tags for attachments, and so writes only those that it has read.

// The tags of skippable records.
const (
	tagUsageMark = iota + 1 // has a usage mark: see usagemark.go
	tagUsageSet             // the same, only in changes: the count is being set, so the reader also empties it
	tagAccepted             // has a doubtSet: see accept.go
	tagAmounts              // has the amounts of the settled tombstones that follow: see settledamount.go
	tagSummary              // has a summary, only in changes: see summary.go
)

// The tags of the skippable records in splitencoding.go.
const (
	tagSplit       = iota + 16 // has a Split, only in snapshots
	tagSplitBegins             // the same, only in changes: the reader adds an entry for each of its leases
	tagSplitEnds               // has a Split of which only the number matters
	tagSplitEntry              // has a splitEntry
)

// A skippable is a decoded skippable record. Its tag says which of the other fields is set.
type skippable struct {
	tag      uint64 // 0: the record is invalid or unknown
	mark     markedCount
	accepted doubtSet
	split    *splitRecord
	summary  *recordSummary
}

func (r *reader) skippable() skippable {
	s := skippable{tag: r.number(0, 1<<64-1, "tag")}
	switch field := r.bytes(); {
	case s.tag == tagUsageMark, s.tag == tagUsageSet:
		s.mark = r.usageMark(field)
	case tagSplit <= s.tag && s.tag <= tagSplitEntry:
		s.split = r.splitRecord(s.tag, field)
	case s.tag == tagAccepted && len(field) > 0:
		s.accepted = doubtSet(field[0])
	case s.tag == tagSummary:
		s.summary = r.summary(field)
	case s.tag == tagAmounts:
		r.amounts = field
	default:
		return skippable{}
	}
	if r.err != nil {
		return skippable{}
	}
	return s
}

// skipField reads a field of an extension.
func (r *reader) skipField() {
	r.number(0, 1<<64-1, "tag")
	r.bytes()
}

// attachments reads the attachments of a lease, and returns its details with them added.
func (r *reader) attachments(details *leaseDetails) *leaseDetails {
	all := r.bytes()
	fields := reader{b: all}
	for fields.skipField(); len(fields.b) > 0; {
		fields.skipField()
	}
	if fields.err != nil {
		r.fail("the attachments of a lease: %w", fields.err)
	}
	if details == nil {
		details = new(leaseDetails)
	}
	details.attachments = string(all)
	return details
}

func (l *Lease) hasAttachments() bool { return l.details != nil && l.details.attachments != "" }
