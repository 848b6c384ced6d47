package gateway

import (
	"crypto/x509"

	"github.com/overten/sluice/gateway/internal/tokens"
)

// The gateway's timeouts, for tests that assert them.
const (
	AnswerPatience      = answerPatience
	CompareEvery        = compareEvery
	FlushInterval       = flushInterval
	PolicyGrace         = policyGrace
	PromptSilence       = tokens.PromptSilence
	RefusalTimeout      = refusalTimeout
	ReadHeaderTimeout   = readHeaderTimeout
	StreamOptionsMemory = tokens.StreamOptionsMemory
)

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
	g.transport.SetRootCAs(pool)
}

// AddPending counts n bytes as prompts of key that are being read, and returns how many more it may have.
func (g *Gateway) AddPending(key string, n int) int {
	return g.inspectors.accountant.AddPending(key, n)
}

// HeldMemory returns the bytes that are claimed for prompts and for connections.
func (g *Gateway) HeldMemory() (prompts, connections int64) {
	return g.inspectors.memory.Used(), g.connectionMemory.Used()
}

// CloseLookups ends the lookups of a gateway that isn't served.
func (g *Gateway) CloseLookups() { g.lookups.Close() }
