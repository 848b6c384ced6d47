package client

import sluicev1 "github.com/overten/sluice/proto/sluice/v1"

// A WouldDeny describes the denial that a request would have got if its tier were enforced, instead of
// being a dry run (shadow: true in the policy). Log it, but don't show it to the client of your API.
type WouldDeny struct {
	// Reason is why the request would have been denied.
	Reason Reason
	// Subject says whose limit it was: KeySubject or OrganizationSubject.
	Subject Subject
	// Meters has the meters that would have denied the request, as an enforced tier reports them.
	Meters map[string]MeterState `json:",omitzero"`
}

// readWouldDeny returns nil if w is nil.
func readWouldDeny(w *sluicev1.WouldDeny) *WouldDeny {
	if w == nil {
		return nil
	}
	return &WouldDeny{Reason: Reason(w.GetReason()), Subject: Subject(w.GetSubject()), Meters: readMeters(w.GetMeters())}
}
