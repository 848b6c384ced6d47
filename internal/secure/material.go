package secure

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// material is the parsed contents of a port's or client's files. It does not change once it is in use.
type material struct {
	certificate *tls.Certificate
	authorities *x509.CertPool
	roots       []*x509.Certificate // those in authorities
	tokens      [][sha256.Size]byte
	server      *tls.Config // for the port; nil in a client's
}

// pairPart returns the part for a certificate, with its intermediates, and its key. cert and key are paths of files in PEM, which
// are not read yet.
func pairPart(cert, key string) *part {
	return &part{
		paths: []string{cert, key}, certificates: ownChain,
		parse: func(m *material, contents [][]byte) error {
			pair, err := tls.X509KeyPair(contents[0], contents[1])
			if err != nil {
				return fmt.Errorf("%s with %s: %w", cert, key, err)
			}
			m.certificate = &pair
			return nil
		},
		invalid: func(m *material, now time.Time) error {
			for _, der := range m.certificate.Certificate {
				c, err := x509.ParseCertificate(der)
				if err != nil {
					return fmt.Errorf("%s: %w", cert, err)
				}
				if bytes.Equal(c.RawIssuer, c.RawSubject) && !bytes.Equal(der, m.certificate.Certificate[0]) {
					continue // an authority: callers go by their own copy
				}
				if err := validAt(c, now); err != nil {
					return fmt.Errorf("%s: %w", cert, err)
				}
			}
			return nil
		},
	}
}

// nodePairPart is pairPart for the port between nodes. The part is also invalid if the port's own CAs
// reject the certificate for a server or a client, because other nodes have the same CAs.
func nodePairPart(cert, key string) *part {
	p := pairPart(cert, key)
	outOfDate := p.invalid
	var last atomic.Pointer[verification] // spares every status and scrape from checking signatures
	p.invalid = func(m *material, now time.Time) error {
		if err := outOfDate(m, now); err != nil || m.authorities == nil || last.Load().covers(m, now) {
			return err
		}
		until, err := m.verifyAsNode(now)
		if err != nil {
			return fmt.Errorf("%s: %w", cert, err)
		}
		last.Store(&verification{m, now.Round(0), until}) // certificates go by the wall clock
		return nil
	}
	return p
}

// A verification is a time span in which a material's CAs accept its own certificate.
type verification struct {
	material    *material
	from, until time.Time
}

func (v *verification) covers(m *material, now time.Time) bool {
	return v != nil && v.material == m && !now.Before(v.from) && !now.After(v.until)
}

// verifyAsNode returns until when m's CAs accept its certificate for both a server and a client.
func (m *material) verifyAsNode(now time.Time) (until time.Time, err error) {
	chain := make([]*x509.Certificate, len(m.certificate.Certificate))
	for i, der := range m.certificate.Certificate {
		if chain[i], err = x509.ParseCertificate(der); err != nil {
			return time.Time{}, err
		}
	}
	until = chain[0].NotAfter
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		end, err := m.verify(chain, usage, now)
		if err != nil {
			return time.Time{}, fmt.Errorf("other nodes would reject the certificate of %q: %w", nameOf(chain[0]), err)
		}
		if end.Before(until) {
			until = end
		}
	}
	return until, nil
}

// authoritiesPart returns the part for the file in PEM at path, which is not read yet, with the authorities that sign the other
// end's certificates. A file without a certificate does not parse. The part is invalid only if all authorities are out of date.
func authoritiesPart(path string) *part {
	return &part{
		paths: []string{path}, certificates: lastAuthority,
		parse: func(m *material, contents [][]byte) error {
			roots := parseRoots(contents[0])
			if len(roots) == 0 {
				return fmt.Errorf("%s contains no PEM certificate", path)
			}
			m.roots, m.authorities = roots, x509.NewCertPool()
			for _, c := range roots {
				m.authorities.AddCert(c)
			}
			return nil
		},
		invalid: func(m *material, now time.Time) error {
			var first error
			for _, c := range m.roots {
				err := validAt(c, now)
				if err == nil {
					return nil
				}
				if first == nil {
					first = fmt.Errorf("%s: the file contains no valid CA certificate: %w", path, err)
				}
			}
			return first
		},
	}
}

// tokensPart returns the part for the file of tokens at path, one a line, which is not read yet. The part sets material.tokens,
// and never expires.
func tokensPart(path string) *part {
	return &part{paths: []string{path}, parse: func(m *material, contents [][]byte) error {
		tokens, err := parseTokens(contents[0])
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		m.tokens = tokens
		return nil
	}}
}

// validAt returns an error with the dates if a certificate is not valid at a time.
func validAt(c *x509.Certificate, now time.Time) error {
	name := nameOf(c)
	switch {
	case now.After(c.NotAfter):
		return fmt.Errorf("the certificate of %q expired at %s", name, c.NotAfter.UTC().Format(time.RFC3339))
	case now.Before(c.NotBefore):
		return fmt.Errorf("the certificate of %q is not valid before %s: check this machine's clock", name, c.NotBefore.UTC().Format(time.RFC3339))
	}
	return nil
}

// nameOf returns a certificate's subject, or its first DNS name if it has none.
func nameOf(c *x509.Certificate) string {
	if name := c.Subject.String(); name != "" || len(c.DNSNames) == 0 {
		return name
	}
	return c.DNSNames[0]
}

// parseRoots reads the certificates of authorities in PEM. It skips everything else, as
// [x509.CertPool.AppendCertsFromPEM] does.
func parseRoots(b []byte) (roots []*x509.Certificate) {
	for {
		var block *pem.Block
		if block, b = pem.Decode(b); block == nil {
			return roots
		}
		if block.Type != "CERTIFICATE" || len(block.Headers) != 0 {
			continue
		}
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			roots = append(roots, c)
		}
	}
}

// verify returns an error if a chain of certificates, the leaf first, does not lead to one of the authorities at the time at.
// until is when the longest valid chain expires. chain must not be empty, and usage is what the leaf must be good for. The zero
// at means now. If m has no authorities, those of the system count.
func (m *material) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage, at time.Time) (until time.Time, err error) {
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	verified, err := chain[0].Verify(x509.VerifyOptions{
		Roots: m.authorities, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: at,
	})
	for _, way := range verified {
		end := way[0].NotAfter
		for _, c := range way {
			if c.NotAfter.Before(end) {
				end = c.NotAfter
			}
		}
		if end.After(until) {
			until = end
		}
	}
	return until, err
}

// trusts reports whether a chain leads to one of the authorities today, or did when the connection began: so
// certificates may expire meanwhile, but a withdrawn authority ends the trust.
func (m *material) trusts(chain []*x509.Certificate, usage x509.ExtKeyUsage, began time.Time) bool {
	if _, err := m.verify(chain, usage, time.Now()); err == nil {
		return true
	}
	_, err := m.verify(chain, usage, began)
	return err == nil
}

// sharesAuthority reports whether m trusts callers that an authority of other signs: that authority has the key of one
// of m's, or one of m's has signed it.
func (m *material) sharesAuthority(other *material) bool {
	return slices.ContainsFunc(other.roots, func(o *x509.Certificate) bool {
		known := slices.ContainsFunc(m.roots, func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubjectPublicKeyInfo, o.RawSubjectPublicKeyInfo)
		})
		return known || m.authorities != nil && m.signed(o)
	})
}

// signed reports whether a certificate leads to an authority of m's, directly or through others.
func (m *material) signed(c *x509.Certificate) bool {
	_, err := m.verify(append([]*x509.Certificate{c}, m.roots...), x509.ExtKeyUsageAny, time.Time{})
	return err == nil
}

// knows reports whether a token is one of m's. It takes the same time for right and wrong tokens. It needs no lock.
func (m *material) knows(token string) bool {
	sum := sha256.Sum256([]byte(token))
	found := 0
	for i := range m.tokens {
		found |= subtle.ConstantTimeCompare(sum[:], m.tokens[i][:])
	}
	return found == 1
}
