package secure

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"sync"
	"time"
)

// A Dialer configures how a client connects to a port. The zero value connects in plain text.
type Dialer struct {
	CA        string // file in PEM: the authorities that sign the port's certificate; "": those of the system
	Cert, Key string // files in PEM: the client's certificate; "": none
	Name      string // the name in the port's certificate; "": the host that is dialed
	TokenFile string // its first line is sent; reloaded when it changes
	Encrypted bool   // use TLS even if all other fields are empty
}

// Open reads the files and returns the client's credentials, or nil and no error for plain text. It ignores TokenFile, and starts
// nothing that must be closed. Its error names the file; log gets what is wrong with later contents.
func (d Dialer) Open(log *slog.Logger) (*Credentials, error) {
	if (d.Cert == "") != (d.Key == "") {
		return nil, errors.New("the certificate or its private key is missing: set both or neither")
	}
	if d.CA == "" && d.Cert == "" && d.Name == "" && !d.Encrypted {
		return nil, nil
	}
	c := &Credentials{Name: d.Name, read: time.Now()}
	c.files.name, c.files.log, c.files.parts = "client", log, d.parts()
	if err := c.files.open(); err != nil {
		return nil, err
	}
	return c, nil
}

// parts returns a part for the CA and one for the certificate, if d has them.
func (d Dialer) parts() (parts []*part) {
	if d.CA != "" {
		parts = append(parts, authoritiesPart(d.CA))
	}
	if d.Cert != "" {
		parts = append(parts, pairPart(d.Cert, d.Key))
	}
	return parts
}

// Credentials are a client's certificate and the authorities that it trusts. They are reloaded when their files change;
// invalid contents are logged, and the old ones stay in use. They are safe for concurrent use.
type Credentials struct {
	Name string // in the port's certificate; "": the host that is dialed

	mu    sync.Mutex // guards what follows, but for files.current
	files store
	read  time.Time
}

// refresh returns the contents in use, never nil. It first reads the files again if the last reading is a second old. New
// contents come into use only once two readings agree. It takes c.mu.
func (c *Credentials) refresh() *material {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); now.Sub(c.read) >= reloadEvery {
		c.read = now
		_, _ = c.files.reload(false) // rejected files are logged
	}
	return c.files.current()
}

// Reloads reads the files again if that is due, and returns how often new contents have been applied.
// A client whose connections are not followed can close them when the number grows.
func (c *Credentials) Reloads() uint64 {
	c.refresh()
	return c.files.applied.Load()
}

// Reload reads the files now and applies their contents, as [Guard.Reload] does.
func (c *Credentials) Reload() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, rejected := c.files.reload(true)
	return rejected
}

// Log returns the log that gets problems of the files.
func (c *Credentials) Log() *slog.Logger { return c.files.log }

// Dial returns the TLS configuration for one connection. outdated reports, as long as the connection is open, whether
// it should be replaced: there is a new certificate, or the authority of the port's certificate was withdrawn. It does not
// connect. Both it and outdated lock c.mu, and may read the files again.
func (c *Credentials) Dial() (config *tls.Config, outdated func(tls.ConnectionState) bool) {
	m := c.refresh()
	began := time.Now()
	config = &tls.Config{MinVersion: tls.VersionTLS13, ServerName: c.Name, RootCAs: m.authorities}
	if m.certificate != nil {
		// It is sent even if the port asks for those of another authority: the port's error is the clearer one.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return m.certificate, nil }
	}
	return config, func(s tls.ConnectionState) bool {
		newest := c.refresh()
		if newest.certificate != m.certificate {
			return true
		}
		if newest.authorities == m.authorities || !certified(&s) {
			return false
		}
		return !newest.trusts(s.PeerCertificates, x509.ExtKeyUsageServerAuth, began)
	}
}

// Token returns a function that returns the current token; nil without a TokenFile. The function is safe for concurrent use. If
// the file becomes unreadable, it returns the last token. The error is for a file that cannot be read now, or has no valid token.
func (d Dialer) Token() (func() string, error) {
	if d.TokenFile == "" {
		return nil, nil
	}
	token, err := firstToken(d.TokenFile)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	read := time.Now()
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		if now := time.Now(); now.Sub(read) >= reloadEvery {
			read = now
			if newer, err := firstToken(d.TokenFile); err == nil {
				token = newer
			}
		}
		return token
	}, nil
}
