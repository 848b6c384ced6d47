package secure

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

// A Caller is the other end of one connection. It is safe for concurrent use.
//
// The handshake verifies its certificate, which then counts as long as the connection lasts. The server of the
// connection must close it gracefully once Outdated reports true.
type Caller struct {
	guard *Guard
	usage x509.ExtKeyUsage // that its certificate must have
	began time.Time

	named atomic.Bool             // its certificate was found to have a name that is allowed
	last  atomic.Pointer[verdict] // nil: not verified since the handshake
}

// A verdict is the result of verifying a caller's certificates again.
type verdict struct {
	epoch    uint64    // the guard's, then
	until    time.Time // when they expire
	outdated bool
}

// Caller returns a Caller for a connection that was just accepted.
func (g *Guard) Caller() *Caller {
	return &Caller{guard: g, usage: x509.ExtKeyUsageClientAuth, began: time.Now()}
}

// Check returns nil if the caller may use the port, else an error that is ErrUnknown or ErrForbidden (errors.Is). Nodes in plain text may if the port's
// mode takes them. state is the connection's, nil for plain text; token is the one in the call, "" if there is none. Either an
// allowed certificate or a known token is enough. It counts and logs nothing: after an error call ReportRefusal.
func (c *Caller) Check(state *tls.ConnectionState, token string) error {
	g := c.guard
	if !g.Authenticated() || state == nil && g.Nodes && g.TakesPlainText() {
		return nil
	}
	err := errUnknown(token)
	if certified(state) {
		if c.named.Load() {
			return nil
		}
		if err = g.admits(state.PeerCertificates); err == nil {
			c.named.Store(true)
			return nil
		}
	}
	if token != "" && g.Knows(token) {
		return nil
	}
	return err
}

// The ways in which a caller is unknown. errors.Is takes each for ErrUnknown.
var (
	errNoCredentials = fmt.Errorf(`%w: the request has no client certificate and no token ("authorization: Bearer TOKEN")`, ErrUnknown)
	errWrongToken    = fmt.Errorf("%w: the token is not valid for this port", ErrUnknown)
	errTwoSchemes    = fmt.Errorf(`%w: the token starts with "Bearer", so the authorization header has that word twice`, ErrUnknown)
)

// errUnknown returns the error for a caller without a certificate whose token, "" if there is none, is not good. It does not
// check the token. The result is never nil, and is ErrUnknown (errors.Is).
func errUnknown(token string) error {
	switch {
	case token == "":
		return errNoCredentials
	case Bearer(token) != "":
		return errTwoSchemes
	}
	return errWrongToken
}

func certified(state *tls.ConnectionState) bool {
	return state != nil && len(state.PeerCertificates) > 0
}

// Outdated reports whether a new connection with the same certificate would be refused: the certificate has expired, unless the
// port is for nodes, or its authority was withdrawn. It returns false for callers without a certificate. As long as nothing
// changes a call costs two comparisons. state is the connection's, nil for plain text. It closes nothing.
func (c *Caller) Outdated(state *tls.ConnectionState) bool {
	if !certified(state) {
		return false
	}
	epoch, now := c.guard.epoch.Load(), time.Now()
	v := c.last.Load()
	if v == nil || v.epoch != epoch || !v.outdated && !c.guard.Nodes && now.After(v.until) {
		m := c.guard.current()
		v = &verdict{epoch: epoch}
		if c.guard.Nodes {
			v.outdated = !m.trusts(state.PeerCertificates, c.usage, c.began)
		} else {
			until, err := m.verify(state.PeerCertificates, c.usage, now)
			v.until, v.outdated = until, err != nil
		}
		c.last.Store(v)
	}
	return v.outdated
}

// Knows reports whether a token is in the port's file. It takes the same time for right and wrong tokens.
func (g *Guard) Knows(token string) bool { return g.current().knows(token) }

// Bearer returns the token of an authorization header, "" if there is none.
func Bearer(authorization string) string {
	const scheme = "bearer "
	if len(authorization) < len(scheme) || !strings.EqualFold(authorization[:len(scheme)], scheme) {
		return ""
	}
	return strings.TrimSpace(authorization[len(scheme):])
}
