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

// earliest returns the earlier of each time. A zero Expiry doesn't count.
func (e Expiry) earliest(other Expiry) Expiry {
	if e.At.IsZero() || !other.At.IsZero() && other.At.Before(e.At) {
		e.At = other.At
	}
	if e.RenewBy.IsZero() || !other.RenewBy.IsZero() && other.RenewBy.Before(e.RenewBy) {
		e.RenewBy = other.RenewBy
	}
	return e
}

// ownChain returns m's certificate and its intermediates. Callers use their own copy of the root.
func ownChain(m *material) (chain []*x509.Certificate) {
	for i, der := range m.certificate.Certificate {
		c, err := x509.ParseCertificate(der)
		if err == nil && (i == 0 || !bytes.Equal(c.RawIssuer, c.RawSubject)) {
			chain = append(chain, c)
		}
	}
	return chain
}

// lastAuthority returns the CA that expires last. The others may be left over from a rotation.
func lastAuthority(m *material) []*x509.Certificate {
	return []*x509.Certificate{slices.MaxFunc(m.roots, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })}
}

func (p *part) certificatesIn(m *material) []*x509.Certificate {
	if p.certificates == nil {
		return nil
	}
	return p.certificates(m)
}

// dueForRenewal returns a certificate of the part that is past its RenewBy and has not expired, or nil.
func (p *part) dueForRenewal(m *material, now time.Time) *x509.Certificate {
	for _, c := range p.certificatesIn(m) {
		if e := expiryOf(c); !now.Before(e.RenewBy) && !now.After(e.At) {
			return c
		}
	}
	return nil
}

// expiry returns the earliest times of the certificates in use, which may be those of two different ones.
func (s *store) expiry() (first Expiry) {
	m := s.current()
	for _, p := range s.parts {
		for _, c := range p.certificatesIn(m) {
			first = first.earliest(expiryOf(c))
		}
	}
	return first
}

// Expiry returns when certificates of the port expire: its own and those of the authorities that it trusts.
func (g *Guard) Expiry() Expiry { return g.files.expiry() }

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
func (c *Credentials) Expiry() Expiry { return c.files.expiry() }

// reportExpiring logs each certificate that is due for renewal once. Only reload may call it.
func (s *store) reportExpiring(now time.Time) {
	for _, p := range s.parts {
		c := p.dueForRenewal(s.current(), now)
		if c == nil || c.NotAfter.Equal(p.expiring) {
			continue
		}
		p.expiring = c.NotAfter
		s.log.Warn("a certificate expires soon: replace its file, and Sluice will reload it without dropping connections", "port", s.name,
			"certificate", nameOf(c), "expires", c.NotAfter.UTC())
	}
}
