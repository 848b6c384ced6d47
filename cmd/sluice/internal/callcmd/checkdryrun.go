package callcmd

import "github.com/overten/sluice/client"

// dryRunJSON is the would-be denial of a check or a run, with the names that the access log has.
type dryRunJSON struct {
	WouldDeny        string `json:"would_deny,omitempty"` // the reason
	WouldDenySubject string `json:"would_deny_subject,omitempty"`
}

func dryRunOf(w *client.WouldDeny) dryRunJSON {
	if w == nil {
		return dryRunJSON{}
	}
	return dryRunJSON{w.Reason.String(), subjectName(w.Subject)}
}

// dryRunText returns what follows "allowed" for a would-be denial, or "" if w is nil.
func dryRunText(w *client.WouldDeny) string {
	if w == nil {
		return ""
	}
	return " in a dry run, but would have been " + verdict(false, w.Reason) + causeText(w.Subject)
}
