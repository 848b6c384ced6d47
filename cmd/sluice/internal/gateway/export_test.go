package gateway

import (
	"crypto/tls"
	"crypto/x509"
)

// The gateway's timeouts, for tests that assert them.
const (
	AnswerPatience      = answerPatience
	FlushInterval       = flushInterval
	PolicyGrace         = policyGrace
	PromptSilence       = promptSilence
	RefusalTimeout      = refusalTimeout
	ReadHeaderTimeout   = readHeaderTimeout
	StreamOptionsMemory = streamOptionsMemory
)

// DialUpstreamWith makes the gateway connect to its upstream with dial. Call it right after New.
func (g *Gateway) DialUpstreamWith(dial dialFunc) {
	g.transport = newTransport(g.upstream.Scheme, g.transport.proxy, dial)
}

// WaitsForLeases reports whether Serve has reached its last step, in which it waits for requests
// to settle their leases.
func (g *Gateway) WaitsForLeases() bool {
	if !g.serving.TryRLock() {
		return true
	}
	g.serving.RUnlock()
	return false
}

// TrustUpstream lets the gateway call an upstream over TLS that has this certificate. Call it before the first request.
func (g *Gateway) TrustUpstream(c *x509.Certificate) {
	pool := x509.NewCertPool()
	pool.AddCert(c)
	g.transport.direct.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
}

// AddPending counts n bytes as prompts of key that are being read, and returns how many more it may have.
func (g *Gateway) AddPending(key string, n int) int { return maxPending - g.pending.add(key, n) }

// HeldMemory returns the bytes that are claimed for prompts and for connections.
func (g *Gateway) HeldMemory() (prompts, connections int64) {
	return g.promptMemory.held(), g.connectionMemory.held()
}

func (b *budget) held() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}
