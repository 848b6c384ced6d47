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

// tagUsageMark is the tag of a skippable record with a usage mark: see usagemark.go.
const tagUsageMark = 1

// skippable reads a skippable record. ok is false unless it is a valid usage mark.
func (r *reader) skippable() (mark markedCount, ok bool) {
	tag, field := r.number(0, 1<<64-1, "tag"), r.bytes()
	if tag != tagUsageMark || r.err != nil {
		return mark, false
	}
	mark = r.usageMark(field)
	return mark, r.err == nil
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
