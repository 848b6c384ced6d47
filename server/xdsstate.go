package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/process/chanlock"
	"github.com/overten/sluice/server/envoyrules"
	"github.com/overten/sluice/server/internal/port/envoy/xds"
	"github.com/overten/sluice/server/metrics"
)

// xdsRules has what a node knows of its xDS server and of the rules from it, and logs what changes.
type xdsRules struct {
	client    xds.Client
	noWait    bool
	log       *slog.Logger
	now       func() time.Time
	attempted event // the first attempt has brought a response, or has failed
	ready     event // the node has rules, or waits for them no longer

	taking chanlock.Mutex // held by takeRules, as the server and another member may supply rules at the same time

	mu                   sync.Mutex // guards what follows
	isConnected          bool
	since                time.Time     // when isConnected changed, or the node started
	outdated             time.Time     // since when the server may have other rules; zero: they are current
	cause                string        // why the last stream ended
	lossLogged           time.Time     // when cause was logged; zero: the server has answered since
	refusal              string        // why the server's last response was refused; "": it was not
	response             *xds.Response // that has the rules in use; nil: there are none
	member               string        // that has passed it on; "": it is from the server
	version, fingerprint string
	mistakes             string // of its wrong rules
	wrong                int    // how many there are
}

// An event happens once, and is Done from then on.
type event struct {
	context.Context
	set context.CancelFunc
}

func newEvent() (e event) {
	e.Context, e.set = context.WithCancel(context.Background())
	return e
}

func newXDSRules(c *XDS, log *slog.Logger, now func() time.Time) *xdsRules {
	return &xdsRules{noWait: c.NoWait, log: log, now: now, attempted: newEvent(), ready: newEvent(), since: now(), outdated: now(), cause: "still connecting"}
}

func (x *xdsRules) connected() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.isConnected, x.since = true, x.now()
}

// lost notes that the stream to the xDS server has ended or could not be opened, and logs that at most once a minute. cause is
// the error's text. It sets x.attempted, and takes x.mu itself.
func (x *xdsRules) lost(cause string) {
	defer x.attempted.set()
	x.mu.Lock()
	defer x.mu.Unlock()
	now := x.now()
	if x.isConnected {
		x.isConnected, x.since = false, now
	}
	x.outdated, x.cause = cmp.Or(x.outdated, now), oneLine(cause)+remedyForXDS(cause)
	if now.Sub(x.lossLogged) >= time.Minute {
		x.lossLogged = now
		effect := "the node is keeping its current rules"
		if x.response == nil {
			effect = "calls from Envoy will fail until the node receives its rules"
		}
		x.log.Warn("cannot connect to the xDS server, retrying: "+effect, "server", x.client.Server, "cause", x.cause)
	}
}

// remedyForXDS returns advice to append to cause, the text of gRPC's error for a lost stream. The advice begins with ". ", so the
// caller adds no separator. It is "" if no setting is likely to be wrong.
func remedyForXDS(cause string) string {
	for _, r := range [...]struct{ sign, remedy string }{
		{"unknown authority", "Set --xds-tls-ca (CONFIG_GRPC_XDS_SERVER_TLS_CACERT) to the server's CA certificate"},
		{"certificate is valid for", "Set --xds-tls-name (CONFIG_GRPC_XDS_SERVER_TLS_SAN) to one of these names"},
		{"server preface", "If the server uses TLS, set --xds-tls (CONFIG_GRPC_XDS_SERVER_USE_TLS) and give the node a certificate that the server trusts"},
		{"while dialing", "If the server is running, check --xds-server (CONFIG_GRPC_XDS_SERVER_URL) and the network"},
	} {
		if strings.Contains(cause, r.sign) {
			return ". " + r.remedy
		}
	}
	return ""
}

// refused notes that the node has refused a whole response because of err, which must not be nil, and logs that unless the last
// reason was the same. It sets x.attempted, and takes x.mu itself.
func (x *xdsRules) refused(err error) {
	defer x.attempted.set()
	x.mu.Lock()
	defer x.mu.Unlock()
	why := oneLine(err.Error())
	if why != x.refusal {
		x.log.Error("rejected the xDS server's response, keeping the previous rules", "error", why)
	}
	x.outdated, x.refusal = cmp.Or(x.outdated, x.now()), why
}

// took notes that the node now uses the rules of r, which have this fingerprint, and sets x.ready and x.attempted. member names
// the node that has passed r on; "": it is from the server. err lists the wrong rules, or is nil. It takes x.mu itself. It
// applies nothing: the caller has activated the rules.
func (x *xdsRules) took(r *xds.Response, member, fingerprint string, err error) {
	defer x.attempted.set()
	defer x.ready.set()
	x.mu.Lock()
	defer x.mu.Unlock()
	if member == "" {
		if !x.lossLogged.IsZero() || x.refusal != "" {
			x.log.Info("the rules are in sync with the xDS server again", "server", x.client.Server)
		}
		x.outdated, x.lossLogged, x.refusal = time.Time{}, time.Time{}, ""
	}
	before := x.mistakes
	x.response, x.member, x.version, x.fingerprint, x.mistakes, x.wrong = r, member, r.Version(), fingerprint, "", 0
	if wrong, ok := errors.AsType[*envoyrules.Error](err); ok {
		x.mistakes, x.wrong = err.Error(), len(wrong.Problems)+wrong.Omitted
		if x.mistakes != before {
			x.log.Error("some rules from the xDS server are invalid: each invalid rule keeps its previous version or is skipped, and the valid rules apply", "error", x.mistakes)
		}
	}
}

// whyOutdatedLocked returns a clause that says why the node may lack the server's rules. It never returns "", so call it only if
// the rules are missing or outdated. The caller must hold x.mu.
func (x *xdsRules) whyOutdatedLocked() string {
	switch {
	case !x.isConnected:
		return fmt.Sprintf("there is no connection to the xDS server %s: %s", x.client.Server, x.cause)
	case x.refusal != "":
		return fmt.Sprintf("the node rejected the response from the xDS server %s: %s", x.client.Server, x.refusal)
	}
	return fmt.Sprintf("the xDS server %s has sent nothing for the node ID %s: the server has no Gateway yet, "+
		"or expects a different --xds-node-id (CONFIG_GRPC_XDS_NODE_ID)",
		x.client.Server, x.client.NodeID)
}

// whyNoRules returns a sentence for a node without rules.
func (x *xdsRules) whyNoRules() string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return "the node has no Envoy rules yet, because " + x.whyOutdatedLocked()
}

// problems returns what is wrong with the rules, for operators. It returns nil if nothing is, and takes x.mu itself.
func (x *xdsRules) problems() (all []diagnosis.Message) {
	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case x.response == nil:
		all = append(all, diagnosis.XDSRulesMissing.Message("calls from Envoy are failing: the node has no Envoy rules, because "+x.whyOutdatedLocked()))
	case !x.outdated.IsZero():
		all = append(all, diagnosis.XDSRulesOutdated.Message("the node's Envoy rules may be out of date, because "+x.whyOutdatedLocked()))
	}
	if x.wrong > 0 {
		all = append(all, diagnosis.XDSRulesInvalid.Message(
			"some rules from the xDS server are invalid, so they keep their previous versions or are skipped: "+x.firstMistakesLocked()))
	}
	return all
}

// firstMistakesLocked returns the first of the wrong rules, on one line.
func (x *xdsRules) firstMistakesLocked() string {
	return firstLines(x.mistakes, "see the log for more")
}

// status returns the state for operators. The result is a copy, never nil. It takes x.mu itself.
func (x *xdsRules) status() *peer.XDSStatus {
	x.mu.Lock()
	defer x.mu.Unlock()
	return &peer.XDSStatus{
		Connected: x.isConnected, Since: x.now().Sub(x.since), Version: oneLine(x.version), Fingerprint: x.fingerprint, FromMember: x.member,
		Mistake: cmp.Or(x.refusal, x.firstMistakesLocked()),
	}
}

// readings returns the state for metrics. The result is a copy, never nil. It takes x.mu itself.
func (x *xdsRules) readings() *metrics.XDS {
	x.mu.Lock()
	defer x.mu.Unlock()
	r := &metrics.XDS{Connected: x.isConnected, Since: x.since, Version: x.version, Fingerprint: x.fingerprint, Wrong: x.wrong}
	if !x.outdated.IsZero() {
		r.Outdated = x.now().Sub(x.outdated)
	}
	return r
}

// encoded returns the response in use, encoded for xds.Decode on another member. It returns nil if this node has no rules, or if
// nodeID is not its xDS node id. It takes x.mu itself.
func (x *xdsRules) encoded(nodeID string) []byte {
	x.mu.Lock()
	r := x.response
	x.mu.Unlock()
	if r == nil || nodeID != x.client.NodeID {
		return nil
	}
	data, _ := r.Encode() // it was decoded
	return data
}
