package secure

import (
	"bytes"
	"crypto/x509"
	"slices"
	"time"
)

// An Expiry says when a certificate in use expires. It is zero for ports without certificates.
type Expiry struct {
	At time.Time
	// RenewBy is when the certificate should have been replaced: a sixth of its lifetime before it expires, at
	// most maxRenewal. Programs that renew certificates do so when a third is left.
	RenewBy time.Time
}

const maxRenewal = 14 * 24 * time.Hour

func expiryOf(c *x509.Certificate) Expiry {
	return Expiry{At: c.NotAfter, RenewBy: c.NotAfter.Add(-min(c.NotAfter.Sub(c.NotBefore)/6, maxRenewal))}
}

// expiry returns the dates of the certificate in use with the earliest RenewBy, and that certificate; zero and nil if there is
// none. Of several authorities only the one that expires last counts.
func (m *material) expiry() (first Expiry, of *x509.Certificate) {
	var inUse []*x509.Certificate
	if m.certificate != nil {
		for i, der := range m.certificate.Certificate {
			c, err := x509.ParseCertificate(der)
			if err == nil && (i == 0 || !bytes.Equal(c.RawIssuer, c.RawSubject)) {
				inUse = append(inUse, c)
			}
		}
	}
	if len(m.roots) > 0 {
		inUse = append(inUse, slices.MaxFunc(m.roots, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }))
	}
	for _, c := range inUse {
		if e := expiryOf(c); of == nil || e.RenewBy.Before(first.RenewBy) {
			first, of = e, c
		}
	}
	return first, of
}

// Expiry returns when certificates of the port expire: its own and those of the authorities that it trusts.
func (g *Guard) Expiry() Expiry {
	e, _ := g.current().expiry()
	return e
}

// Invalid returns an error if callers are bound to refuse the port's certificates, as these have expired. nil is no
// promise that callers accept them.
func (g *Guard) Invalid() error {
	for _, p := range g.files.parts {
		if err := p.problem(g.current(), time.Now()); err != nil {
			return err
		}
	}
	return nil
}

// Expiry returns when the client's certificate, or an authority that it trusts, expires.
func (c *Credentials) Expiry() Expiry {
	e, _ := c.files.current().expiry()
	return e
}

// reportExpiring logs, once for each certificate, that one in use is past its RenewBy and still valid. It looks only at the one
// with the earliest RenewBy. It must not run beside reload, except as a part of it.
func (s *store) reportExpiring(now time.Time) {
	e, c := s.current().expiry()
	if c == nil || now.Before(e.RenewBy) || now.After(e.At) || e.At.Equal(s.expiring) {
		return
	}
	s.expiring = e.At
	s.log.Warn("a certificate expires soon: replace its file, and Sluice will reload it without dropping connections", "port", s.name,
		"certificate", nameOf(c), "expires", e.At.UTC())
}
