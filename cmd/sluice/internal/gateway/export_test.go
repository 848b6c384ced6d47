package gateway

import (
	"crypto/tls"
	"crypto/x509"
	"time"
)

// SetDrain sets how long requests may last after Serve was asked to stop.
func (g *Gateway) SetDrain(d time.Duration) { g.DrainTimeout = d }

// TrustUpstream lets the gateway call an upstream over TLS that has this certificate. Call it before the first request.
func (g *Gateway) TrustUpstream(c *x509.Certificate) {
	pool := x509.NewCertPool()
	pool.AddCert(c)
	g.transport.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
}

// AddPending counts n bytes as prompts of key that are being read, and returns how many more it may have.
func (g *Gateway) AddPending(key string, n int) int { return maxPending - g.pending.add(key, n) }
