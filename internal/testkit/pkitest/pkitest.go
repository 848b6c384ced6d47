// Package pkitest creates CAs and certificates for tests.
package pkitest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// An Authority signs certificates.
type Authority struct {
	t    testing.TB
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	File string // its certificate, in PEM
}

// A Pair is a certificate with its key, in files in PEM.
type Pair struct{ Cert, Key string }

// New returns an authority.
func New(t testing.TB, name string) *Authority { return NewUntil(t, name, 24*time.Hour) }

// NewUntil returns one that is good for so long; less than nothing: it has expired.
func NewUntil(t testing.TB, name string, d time.Duration) *Authority {
	t.Helper()
	return newAuthority(t, name, d, nil)
}

// Authority returns an authority that a has signed.
func (a *Authority) Authority(name string) *Authority { return a.AuthorityUntil(24*time.Hour, name) }

// AuthorityUntil returns one that is good for so long.
func (a *Authority) AuthorityUntil(d time.Duration, name string) *Authority {
	a.t.Helper()
	return newAuthority(a.t, name, d, a)
}

// newAuthority returns an authority that by has signed; if by is nil, it signs itself. It expires d from now; d may be negative.
// An error fails the test.
func newAuthority(t testing.TB, name string, d time.Duration, by *Authority) *Authority {
	t.Helper()
	a := &Authority{t: t, key: newKey(t)}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(d),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	parent, key := template, a.key
	if by != nil {
		parent, key = by.cert, by.key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, a.key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	if a.cert, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	a.File = Write(t, filepath.Join(t.TempDir(), "ca.pem"), block("CERTIFICATE", der))
	return a
}

// Issue returns a new pair for names, DNS or URI, good for a day on 127.0.0.1 too.
func (a *Authority) Issue(names ...string) Pair { return a.IssueUntil(24*time.Hour, names...) }

// IssueUntil returns one that is good for so long; less than nothing: it has expired.
func (a *Authority) IssueUntil(d time.Duration, names ...string) Pair {
	a.t.Helper()
	dir := a.t.TempDir()
	p := Pair{filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")}
	a.IssueTo(p, d, names...)
	return p
}

// IssueTo writes a new pair over the files of another.
func (a *Authority) IssueTo(p Pair, d time.Duration, names ...string) {
	a.t.Helper()
	a.IssueFrom(p, -2*time.Hour, d, names...)
}

// IssueChainTo writes a new pair for names, which expires d from now, over the files of p. In p.Cert the certificate of a follows
// the new one.
func (a *Authority) IssueChainTo(p Pair, d time.Duration, names ...string) {
	a.t.Helper()
	a.IssueTo(p, d, names...)
	Copy(a.t, p.Cert, p.Cert, a.File)
}

// IssueFrom writes a new pair, signed by a, to the files of p. It is valid from now+from to now+to, for servers and clients, for
// 127.0.0.1 and for names, which are DNS names or URIs. An error fails the test.
func (a *Authority) IssueFrom(p Pair, from, to time.Duration, names ...string) {
	a.t.Helper()
	key := newKey(a.t)
	serial, err := rand.Int(rand.Reader, big.NewInt(1<<62))
	if err != nil {
		a.t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: serial, NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(to),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, name := range names {
		if u, err := url.Parse(name); err == nil && strings.Contains(name, "://") {
			template.URIs = append(template.URIs, u)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key.Public(), a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	Write(a.t, p.Cert, block("CERTIFICATE", der))
	Write(a.t, p.Key, block("PRIVATE KEY", private))
}

// Client returns a TLS configuration for a client that trusts only a, and shows the certificate of p; p may be nil. It reads the
// files now, and an error fails the test. The configuration has no ServerName.
func (a *Authority) Client(p *Pair) *tls.Config {
	a.t.Helper()
	c := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
	c.RootCAs.AddCert(a.cert)
	if p != nil {
		pair, err := tls.LoadX509KeyPair(p.Cert, p.Key)
		if err != nil {
			a.t.Fatal(err)
		}
		// Also to a server that asks for the certificates of another authority.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return c
}

// Copy replaces the file to, atomically, by the contents of the files from, one after another. An error fails the test.
func Copy(t testing.TB, to string, from ...string) {
	t.Helper()
	var all []byte
	for _, path := range from {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	Write(t, to, all)
}

// Write creates or replaces a file atomically, and returns path. An error fails the test.
func Write(t testing.TB, path string, content []byte) string {
	t.Helper()
	if err := os.WriteFile(path+".new", content, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
	return path
}

func newKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func block(of string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: of, Bytes: der})
}
