package secure

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/internal/process/tick"
)

// reloadEvery is how often files are read again.
const reloadEvery = time.Second

// A Guard decides which clients may use a port. It is safe for concurrent use.
type Guard struct {
	Port
	protocols  []string
	reloading  sync.Mutex // held while files is reloaded
	files      store
	separation *separation   // set by KeepApart; nil: none
	excluded   []*Guard      // set by Exclude
	epoch      atomic.Uint64 // grows when the files have changed: callers are then verified again
	reloaded   broadcast     // sent when the files have changed
	refusals   refusals
	rejected   rejectedCallers
	plain      plainCallers

	acceptFailed atomic.Int64 // see LastAcceptError; nanoseconds since 1970
}

// Open reads the files of a port. protocols are what its TLS offers, as "h2". The error says
// which flag or file is wrong. Certificates that have expired are no error: they are logged. It opens no socket, and the files
// are read again only by [Guard.Watch] and [Guard.Reload].
func Open(p Port, log *slog.Logger, protocols ...string) (*Guard, error) {
	g := &Guard{Port: p, protocols: protocols}
	if slices.Contains(protocols, "http/1.1") { // else the handshake fails for a client that offers only HTTP/1.0, as curl -0 does
		g.protocols = append(slices.Clone(protocols), "http/1.0")
	}
	if err := p.validate(); err != nil {
		return nil, fmt.Errorf("%s: %w", p.Name, err)
	}
	g.files.name, g.files.log, g.files.parts, g.files.accept = p.Name, log, p.parts(), g.accept
	if err := g.files.open(); err != nil {
		return nil, fmt.Errorf("%s: %w", p.Name, err)
	}
	return g, nil
}

func (g *Guard) current() *material { return g.files.current() }

// accept adds the server's TLS configuration to new material. It returns an error if the port must not use it. If the guard has a
// separation, the caller holds its mu.
func (g *Guard) accept(m *material) error {
	if m.certificate != nil {
		m.server = g.serverConfig(m)
	}
	if g.separation != nil {
		return g.separation.check(g, m)
	}
	return nil
}

// Watch reloads the files when their contents change, also behind symbolic links. It blocks until ctx ends, and only logs errors.
// For a port without files it returns at once. Only one Watch may run for a guard.
func (g *Guard) Watch(ctx context.Context) {
	if len(g.files.parts) == 0 {
		return
	}
	for range tick.Every(ctx, reloadEvery) {
		_ = g.reload(false) // it is logged
	}
}

// Reload reads the files now and applies their contents, without waiting to see whether they are still being written. The error
// says which files were rejected and why. Their old contents stay in use.
func (g *Guard) Reload() error { return g.reload(true) }

// reload reads the files again, as store.reload does, and has callers verified again if contents were replaced.
func (g *Guard) reload(immediately bool) error {
	g.reloading.Lock()
	defer g.reloading.Unlock()
	if g.separation != nil {
		g.separation.mu.Lock()
		defer g.separation.mu.Unlock()
	}
	changed, rejected := g.files.reload(immediately)
	if changed {
		g.epoch.Add(1)
		g.reloaded.send()
	}
	return rejected
}

// Reloads returns how often new contents of the port's files were applied, and how often they were
// refused. After a refusal the old contents stay in use.
func (g *Guard) Reloads() (applied, refused uint64) {
	return g.files.applied.Load(), g.files.refused.Load()
}

// TLS returns the configuration for the port's server, nil for plain text. Each new connection uses the newest
// certificate and authorities.
func (g *Guard) TLS() *tls.Config {
	if !g.Encrypted() {
		return nil
	}
	return &tls.Config{
		MinVersion: g.oldestTLS(), NextProtos: g.protocols, SessionTicketsDisabled: !g.Public,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return g.current().server, nil },
	}
}

// oldestTLS returns the oldest version that callers may speak.
func (g *Guard) oldestTLS() uint16 {
	if g.Public || g.LikeRatelimit {
		return tls.VersionTLS12
	}
	return tls.VersionTLS13
}

// serverConfig returns the port's TLS configuration for m, which must have a certificate. If m has authorities, callers need a
// certificate of one, unless certificateOptional lets them show none. It does not store the result in m, and does not check the
// names of Allow: Caller.Check does.
func (g *Guard) serverConfig(m *material) *tls.Config {
	c := &tls.Config{
		MinVersion: g.oldestTLS(), NextProtos: g.protocols, SessionTicketsDisabled: !g.Public,
		Certificates: []tls.Certificate{*m.certificate},
	}
	switch {
	case m.authorities != nil && g.certificateOptional():
		c.ClientAuth, c.ClientCAs = tls.VerifyClientCertIfGiven, m.authorities
	case m.authorities != nil:
		c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, m.authorities
	}
	return c
}

// certificateOptional reports whether callers may connect without a certificate: to show a token, or to ask for
// health.
func (g *Guard) certificateOptional() bool { return g.TokenFile != "" || g.Probed }

// Log returns the log that gets problems of the files and refused callers.
func (g *Guard) Log() *slog.Logger { return g.files.log }

// Dial returns the TLS configuration for one connection to another node's port of the same kind, and does not connect. The
// guard's port must be encrypted. The other node is verified by its authority and the allowed names, not by its address, which
// nodes share and change.
//
// outdated reports, as long as the connection is open, whether it should be replaced: this guard has a new
// certificate, or the authority of the other node was withdrawn.
func (g *Guard) Dial() (config *tls.Config, outdated func(tls.ConnectionState) bool) {
	own := g.current().certificate
	other := Caller{guard: g, usage: x509.ExtKeyUsageServerAuth, began: time.Now()}
	config = &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: g.protocols,
		InsecureSkipVerify: true, // in place of it: VerifyConnection
		VerifyConnection: func(s tls.ConnectionState) error {
			return g.verifyServer(s.PeerCertificates)
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil },
	}
	return config, func(s tls.ConnectionState) bool { return g.current().certificate != own || other.Outdated(&s) }
}

// Errors of callers. They contain nothing that a stranger could use.
var (
	ErrUnknown   = errors.New("authentication failed") // wrapped with the cause
	ErrForbidden = errors.New("permission denied")     // likewise

	errNotAllowed = fmt.Errorf("%w: no name in the client certificate is on this port's allow list", ErrForbidden)
)

// verifyServer returns an error if a server's certificates lead to none of the port's authorities, or have none of the
// allowed names. chain has the leaf first. An empty chain, or a port without authorities, is an error too.
func (g *Guard) verifyServer(chain []*x509.Certificate) error {
	m := g.current()
	if m.authorities == nil || len(chain) == 0 {
		return errors.New("the other node sent no certificate that could be verified")
	}
	if _, err := m.verify(chain, x509.ExtKeyUsageServerAuth, time.Now()); err != nil {
		return fmt.Errorf("this node rejected the other node's certificate (%s): %w", nameOf(chain[0]), err)
	}
	if g.allows(chain[0]) != nil {
		return fmt.Errorf("the other node's certificate (%s) has no name that is listed in --%s-allow", nameOf(chain[0]), g.Name)
	}
	return nil
}

// allows returns errNotAllowed for a certificate that has none of the names which are allowed. If Allow is empty it returns nil.
// It does not verify the certificate.
func (g *Guard) allows(c *x509.Certificate) error {
	has := func(allowed string) bool {
		return hasName(c, allowed) || g.LikeRatelimit && c.VerifyHostname(allowed) == nil
	}
	if len(g.Allow) > 0 && !slices.ContainsFunc(g.Allow, has) {
		return errNotAllowed
	}
	return nil
}

// hasName reports whether one of a certificate's DNS names or URIs matches allowed. A leading "*." in allowed stands for exactly
// one label of a DNS name; a URI must be equal. The subject's common name does not count.
func hasName(c *x509.Certificate, allowed string) bool {
	if slices.ContainsFunc(c.DNSNames, func(name string) bool { return matches(allowed, name) }) {
		return true
	}
	for _, u := range c.URIs {
		if u.String() == allowed {
			return true
		}
	}
	return false
}

// WarnIfUnencrypted logs a warning if the port takes plain text, unless at, the address that it listens
// on, is a loopback one. name is what the warning calls the port, such as "gRPC".
func (g *Guard) WarnIfUnencrypted(name string, at net.Addr) {
	if tcp, ok := at.(*net.TCPAddr); ok && tcp.IP.IsLoopback() {
		return
	}
	port := "the " + name + " port is reachable from other machines, and "
	switch {
	case !g.Encrypted():
		g.Log().Warn(port+"is not encrypted: set up TLS, or its traffic can be read in transit", "address", at.String())
	case g.TakesPlainText() && g.Nodes:
		g.Log().Warn(port+"accepts nodes without TLS: once all nodes connect with TLS, set --peer-tls-mode=require",
			"address", at.String(), "mode", string(g.Mode))
	case g.TakesPlainText():
		g.Log().Warn(port+"also accepts connections without TLS: once sluice status lists no callers without TLS, set --tls-mode=require",
			"address", at.String(), "mode", string(g.Mode))
	}
}
