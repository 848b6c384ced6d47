package server

import (
	"fmt"
	"strings"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/internal/secure"
)

// credentialConditions returns the state of every credential file that the node follows.
func (n *Node) credentialConditions() (all []secure.Condition) {
	for _, g := range n.guards.all() {
		if g != n.guards.http || n.httpLis != nil { // it has the gRPC port's files even if it is off
			all = append(all, g.Condition())
		}
	}
	if n.xdsTLS != nil {
		all = append(all, n.xdsTLS.Condition("xds"))
	}
	return append(all, lookup.InspectFiles(n.currentPolicy())...)
}

var faultKinds = map[secure.FaultKind]diagnosis.Kind{
	secure.FileRejected:        diagnosis.CredentialsRejected,
	secure.CertificateInvalid:  diagnosis.CertificateInvalid,
	secure.CertificateExpiring: diagnosis.CertificateExpiring,
}

// diagnoseCredentials returns the problems and notes about the node's own credentials and its callers'.
func (n *Node) diagnoseCredentials() (problems, notes []diagnosis.Message) {
	for _, f := range secure.Summarize(n.credentialConditions()) {
		if m := faultKinds[f.Kind].Message(oneLine(f.Text)); isNote(m) {
			notes = append(notes, m)
		} else {
			problems = append(problems, m)
		}
	}
	return problems, append(notes, n.rejectedCallerNotes()...)
}

// maxListedCallers is how many rejected callers a note names.
const maxListedCallers = 3

// rejectedCallerNotes returns a note for each port that has recently rejected callers. These are never
// problems, because anyone who can reach a port can be rejected.
func (n *Node) rejectedCallerNotes() (notes []diagnosis.Message) {
	for _, g := range n.guards.all() {
		callers := g.RejectedCallers()
		if len(callers) == 0 {
			continue
		}
		kind := diagnosis.CallersRejected
		if (g == n.guards.grpc || g == n.guards.http) && g.LocksOutCaller() {
			kind = diagnosis.CallersLockedOut
		}
		notes = append(notes, kind.Message(fmt.Sprintf("--%s has recently rejected %s. If you know these callers, see the node's log for the fix",
			g.Name, listCallers(callers))))
	}
	return notes
}

// listCallers returns a text such as "10.0.0.7 (wrong_token, 12 times), 10.0.0.9 (plain_text, once)".
func listCallers(callers []secure.RejectedCaller) string {
	var entries []string
	for _, c := range callers[:min(len(callers), maxListedCallers)] {
		times := fmt.Sprintf("%d times", c.Count)
		if c.Count == 1 {
			times = "once"
		}
		entries = append(entries, fmt.Sprintf("%s (%s, %s)", c.Host, c.Cause, times))
	}
	if len(callers) > maxListedCallers {
		return strings.Join(entries, ", ") + " and others"
	}
	return strings.Join(entries, ", ")
}
