package secure

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"maps"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/internal/logging/throttle"
)

// A Cause says why a port refused a connection or a caller. It is a label of metrics.
type Cause string

// The causes.
const (
	Expired        Cause = "certificate_expired"   // the caller's, or it is not valid yet
	Untrusted      Cause = "certificate_untrusted" // no authority of the port has signed the caller's
	NotAllowed     Cause = "name_not_allowed"      // the caller's certificate has none of the names of Allow
	NoCertificate  Cause = "no_certificate"
	Distrusted     Cause = "certificate_distrusted" // the caller refuses the port's
	NoToken        Cause = "no_token"
	WrongToken     Cause = "wrong_token"
	OtherMachine   Cause = "other_machine" // to an admin port without credentials
	ForeignHost    Cause = "foreign_host"  // likewise, with a Host header that a web page may have chosen
	PlainText      Cause = "plain_text"    // to a port that speaks TLS
	Encrypted      Cause = "tls"           // to a port that speaks plain text
	OldTLS         Cause = "tls_version"   // the caller speaks no version that the port takes
	OtherHandshake Cause = "handshake"
	Full           Cause = "too_many_connections"
	Invalid        Cause = "invalid_request" // by the caller's configuration
	NotAccepted    Cause = "not_accepted"    // the process has no file descriptor left, or the like; each attempt counts
)

// failures maps parts of the texts of TLS errors to causes and remedies. The first that fits counts.
var failures = []struct {
	text   string
	cause  Cause
	remedy string
}{
	{"certificate has expired or is not yet valid", Expired, "renew the caller's certificate, or fix the clock on the caller or on this machine"},
	{"certificate signed by unknown authority", Untrusted, "give the caller a certificate from a CA that this port trusts, " +
		"or add the caller's CA to this port's CA file"},
	{"didn't provide a certificate", NoCertificate, "configure the caller with a client certificate and its key"},
	{"failed to verify certificate", Untrusted, "give the caller a valid client certificate"},
	{"unsupported versions", OldTLS, "this port requires TLS 1.3: enable it in the caller (Envoy: tls_maximum_protocol_version: TLSv1_3, nginx: " +
		"proxy_ssl_protocols TLSv1.3)"},
	{"first record does not look like a TLS handshake", PlainText, "this port requires TLS: turn on TLS in the caller"},
	{"HTTP request to an HTTPS server", PlainText, "this port requires TLS: use HTTPS in the caller"},
	{"remote error: tls: expired certificate", Distrusted, "the caller rejected this port's certificate because it has expired: renew the certificate"},
	// OpenSSL sends this alert in plain text, which TLS 1.3 cannot decrypt.
	{"local error: tls: bad record MAC", Distrusted, "the caller rejected this port's certificate: make the caller trust the certificate's CA " +
		"and expect a name that is in the certificate"},
	{"remote error: tls: ", Distrusted, "the caller rejected this port's certificate: make the caller trust the certificate's CA and expect a " +
		"name that is in the certificate"},
}

// refusalEvery is the least time between two log lines about the same cause and host.
const refusalEvery = time.Minute

// refusals counts refused callers by cause, and decides which are logged. Without a log line a gateway with a wrong
// certificate might let all requests pass without a limit, and no node would say why.
type refusals struct {
	lines throttle.Set

	mu     sync.Mutex // guards counts
	counts map[Cause]uint64
}

func (r *refusals) count(cause Cause) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.counts == nil {
		r.counts = make(map[Cause]uint64)
	}
	r.counts[cause]++
}

// due counts a refusal of the caller at the address from. If a log line is due, it returns how many refusals of the same
// cause, text and host that line stands for; else 0. Beyond throttle.MaxNames, all further hosts share a line. what is the line's
// text. A line is due once in refusalEvery. It locks r.mu, and the caller writes the line.
func (r *refusals) due(cause Cause, what, from string, now time.Time) int64 {
	r.count(cause)
	kind := string(cause) + " " + what
	return r.lines.Count(kind+" "+hostOf(from), kind, now, refusalEvery)
}

// hostOf returns an address without its port.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// Refusals returns how many callers and connections the port has refused, by cause.
func (g *Guard) Refusals() map[Cause]uint64 {
	g.refusals.mu.Lock()
	defer g.refusals.mu.Unlock()
	all := map[Cause]uint64{NotAccepted: 0} // which an alert must see grow from 0
	maps.Copy(all, g.refusals.counts)
	return all
}

// Refuse counts a caller that the port refused, and logs what with attrs: at once, then at most once a minute for each cause and
// host. from is the caller's address. what must be one of a few constant texts, as each has log lines of its own. Refuse neither
// answers the caller nor closes its connection.
//
// On a public port it logs the mistakes of callers at debug level. But if callers refuse the port's own certificate,
// operators must act: one warning a minute says so, for all callers together.
func (g *Guard) Refuse(cause Cause, from, what string, attrs ...slog.Attr) {
	host, now := from, time.Now()
	if g.Public {
		host = ""
	} else {
		g.rejected.add(hostOf(from), cause, now)
	}
	times := g.refusals.due(cause, what, host, now)
	if times == 0 {
		return
	}
	all := []any{"port", g.Name, "caller", from, "cause", string(cause), "refused", times}
	for _, a := range attrs {
		all = append(all, a)
	}
	level := slog.LevelWarn
	if g.Public && cause != Distrusted {
		level = slog.LevelDebug
	}
	g.Log().Log(context.Background(), level, what, all...)
}

// ReportRefusal counts and logs that Check refused the caller. from is its address; state and token are the arguments
// that Check had. It does not answer the caller.
func (c *Caller) ReportRefusal(from string, state *tls.ConnectionState, token string) {
	g := c.guard
	cause, reason := NoCertificate, "the caller sent no certificate"
	var names []slog.Attr
	switch {
	case certified(state):
		cause, reason = NotAllowed, "the caller's certificate has no name that is listed in --"+g.Name+"-allow"
		if g.allows(state.PeerCertificates[0]) == nil {
			reason = "the caller's certificate is one for calling --grpc or --http: if it is an operator's, list its full name in --" + g.Name + "-allow"
		}
		names = []slog.Attr{slog.String("names", strings.Join(namesOf(state.PeerCertificates[0]), ","))}
	case token != "" && g.TokenFile != "":
		cause, reason = WrongToken, "the caller's token is not in --"+g.Name+"-token-file"
		if Bearer(token) != "" {
			reason += `, and starts with "Bearer": the caller is sending that word twice`
		}
	case g.TokenFile != "" && g.CA == "":
		cause, reason = NoToken, "the caller sent no token"
	case g.TokenFile != "":
		cause, reason = NoToken, "the caller sent neither a certificate nor a token"
	}
	g.Refuse(cause, from, "rejected a caller", append(names, slog.String("reason", reason))...)
}

// namesOf returns a certificate's DNS names and URIs, which Allow is compared with.
func namesOf(cert *x509.Certificate) []string {
	names := append([]string(nil), cert.DNSNames...)
	for _, u := range cert.URIs {
		names = append(names, u.String())
	}
	return names
}

// ReportHandshake counts and logs a failed TLS handshake. from is the caller's address, reason the error's text. It ignores
// callers that only closed the connection, as some health checks do.
func (g *Guard) ReportHandshake(from, reason string) {
	for _, ended := range []string{"EOF", "connection reset by peer", "broken pipe", "i/o timeout", "deadline exceeded"} {
		if strings.HasSuffix(reason, ended) {
			return
		}
	}
	cause, attrs := OtherHandshake, []slog.Attr{slog.String("reason", reason)}
	for _, f := range failures {
		if strings.Contains(reason, f.text) {
			if f.cause == OldTLS && g.oldestTLS() == tls.VersionTLS12 {
				f.remedy = "this port requires TLS 1.2 or 1.3: enable one of these versions in the caller"
			}
			cause, attrs = f.cause, append(attrs, slog.String("remedy", f.remedy))
			break
		}
	}
	g.Refuse(cause, from, "rejected a connection: the TLS handshake failed", attrs...)
}
