package lookup

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/secure"
)

// Limits of one request to the application.
const (
	MaxBatch       = 1000 // hashes
	maxResponse    = 4 << 20
	requestTimeout = 5 * time.Second
)

// A DialFunc opens a TCP connection to host:port.
type DialFunc func(ctx context.Context, address string) (net.Conn, error)

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// A client sends requests to the application. It uses no proxy, and follows no redirect: either
// would get the token.
type client struct {
	url         string
	token       func() string // nil: none is sent
	credentials *secure.Credentials

	mu        sync.Mutex // guards the rest
	transport *http.Transport
	reloads   uint64 // of credentials, when transport was created
}

// currentTransport returns a transport whose connections were all verified with the current CA file.
// Busy connections never become idle for long, so they would keep a removed CA in use.
func (c *client) currentTransport() *http.Transport {
	reloads := c.credentials.Reloads()
	c.mu.Lock()
	defer c.mu.Unlock()
	if reloads > c.reloads {
		c.transport.CloseIdleConnections() // also closes the others once their requests end
		c.transport, c.reloads = c.transport.Clone(), reloads
	}
	return c.transport
}

func (c *client) closeIdleConnections() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.transport.CloseIdleConnections()
}

func filesOf(l *policy.KeyLookup) secure.Dialer {
	return secure.Dialer{CA: l.CAFile, TokenFile: l.TokenFile, Encrypted: true}
}

// newClient reads the token and the CA, which are read again when their files change.
func newClient(l *policy.KeyLookup, dial DialFunc, log *slog.Logger) (*client, error) {
	files := filesOf(l)
	token, err := files.Token()
	if err != nil {
		return nil, fmt.Errorf("key_lookup.token_file: %w", err)
	}
	credentials, err := files.Open(log)
	if err != nil {
		return nil, fmt.Errorf("key_lookup.ca_file: %w", err)
	}
	if dial == nil {
		dial = dialTCP
	}
	return &client{url: l.URL, token: token, credentials: credentials, transport: &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return connect(ctx, dial, address, nil)
		},
		DialTLSContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return connect(ctx, dial, address, credentials)
		},
		MaxIdleConnsPerHost:    maxInFlight + 1, // one is the feed's
		IdleConnTimeout:        90 * time.Second,
		MaxResponseHeaderBytes: 64 << 10,
	}}, nil
}

// connect opens a connection, with TLS unless credentials is nil. It has its own timeout, because
// net/http lets a dial outlive its request.
func connect(ctx context.Context, dial DialFunc, address string, credentials *secure.Credentials) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := dial(ctx, address)
	if err != nil || credentials == nil {
		return conn, err
	}
	config, _ := credentials.Dial()
	config.MinVersion = tls.VersionTLS12
	config.ServerName, _, _ = net.SplitHostPort(address)
	encrypted := tls.Client(conn, config)
	if err := encrypted.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return encrypted, nil
}

// The fields of the policy that errors name.
const (
	urlField        = "key_lookup.url"
	changesURLField = "key_lookup.changes_url"
)

var (
	errTimeout       = errors.New("the application did not respond in time")
	errTooLarge      = fmt.Errorf("the response is larger than %d MiB: return fewer keys", maxResponse>>20)
	errCursorExpired = errors.New("the application responded with status 410, so the cursor has expired, and all keys are looked up again")
)

// lookUp asks about up to MaxBatch keys, and returns the body of the response. It uses the memory
// of buffer, which may be nil.
func (c *client) lookUp(ctx context.Context, hashes []Hash, buffer []byte) ([]byte, error) {
	return c.post(ctx, urlField, c.url, encodeRequest(hashes), buffer)
}

// changes returns the page of the feed at address that follows a cursor.
func (c *client) changes(ctx context.Context, address, cursor string, p *policy.Policy) (page, error) {
	request, _ := json.Marshal(map[string]string{"since": cursor}) // strings can always be encoded
	body, err := c.post(ctx, changesURLField, address, request, nil)
	if err != nil {
		return page{}, err
	}
	return decodePage(body, p)
}

// post sends JSON to the address in a field of the policy, and returns the body of the response.
func (c *client) post(ctx context.Context, field, address string, request, buffer []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(request))
	if err != nil {
		return nil, explain(ctx, field, err)
	}
	req.Header = http.Header{
		"Content-Type": {"application/json"}, "Accept": {"application/json"}, "User-Agent": {"sluice"},
		"Idempotency-Key": nil, // not sent: it lets net/http retry if an idle connection turns out to be closed
	}
	if c.token != nil {
		req.Header.Set("Authorization", "Bearer "+c.token())
	}
	resp, err := c.currentTransport().RoundTrip(req)
	if err != nil {
		return nil, explain(ctx, field, err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, statusError(field, resp.StatusCode)
	}
	body := bytes.NewBuffer(buffer[:0])
	switch _, err := body.ReadFrom(io.LimitReader(resp.Body, maxResponse+1)); {
	case err != nil:
		return nil, explain(ctx, field, err)
	case body.Len() > maxResponse:
		return nil, errTooLarge
	}
	return body.Bytes(), nil
}

func encodeRequest(hashes []Hash) []byte {
	b := append(make([]byte, 0, 16+len(hashes)*(2*len(Hash{})+3)), `{"sha256":[`...)
	for i := range hashes {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(hex.AppendEncode(append(b, '"'), hashes[i][:]), '"')
	}
	return append(b, "]}"...)
}

func statusError(field string, status int) error {
	hint := ", not 200"
	switch {
	case status == http.StatusGone && field == changesURLField:
		return errCursorExpired
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		hint = ": check that key_lookup.token_file contains the token without the word Bearer, and that the route does not require a CSRF token"
	case status == http.StatusNotFound || status == http.StatusMethodNotAllowed:
		hint = ": check that " + field + " accepts POST, and returns 200 even if it finds no keys"
	case status/100 == 3:
		hint = ": redirects are not followed, so put the final address into " + field
	}
	return fmt.Errorf("the application responded with status %d%s", status, hint)
}

// explain returns the error of a request in words for an operator. It leaves out the URL, whose
// query may be a secret, and whatever the other side has sent.
func explain(ctx context.Context, field string, err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	_, unknownCA := errors.AsType[x509.UnknownAuthorityError](err)
	_, certificate := errors.AsType[*tls.CertificateVerificationError](err)
	_, plainText := errors.AsType[tls.RecordHeaderError](err)
	_, network := errors.AsType[net.Error](err)
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return errTimeout
	case unknownCA:
		return fmt.Errorf("%w: set key_lookup.ca_file to the application's CA certificate", err)
	case plainText:
		return errors.New("the application does not use TLS on this port: check " + field)
	case certificate, network, ctx.Err() != nil:
		return err
	}
	return errors.New("the application closed the connection, or did not respond with HTTP: check " + field + " and the application's log")
}

// CheckFiles returns an error if the token or the CA of the policy's key_lookup can't be used.
func CheckFiles(p *policy.Policy) error {
	if p.KeyLookup() == nil {
		return nil
	}
	_, err := newClient(p.KeyLookup(), nil, slog.New(slog.DiscardHandler))
	return err
}

// InspectFiles returns the state of the token and the CA of the policy's key_lookup, or nil if there is none.
func InspectFiles(p *policy.Policy) []secure.Condition {
	if p.KeyLookup() == nil {
		return nil
	}
	return []secure.Condition{filesOf(p.KeyLookup()).Inspect("key_lookup")}
}

// SameConnection reports whether a and b, which may be nil, reach the application in the same way.
func SameConnection(a, b *policy.KeyLookup) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.URL == b.URL && a.TokenFile == b.TokenFile && a.CAFile == b.CAFile
}

// A Report is the application's response about one key, for operators.
type Report struct {
	Answer           // zero if the entry is Invalid, unless its status is the cause
	Invalid error    // what is wrong with the entry
	Ignored []string // the entry's fields that Sluice doesn't know
	// Warnings has the fields of a valid entry that don't apply as they are written, each with the reason.
	Warnings []string
}

// Ask sends one request about up to MaxBatch keys, past any cache, and returns a report for each.
// p must have a key_lookup.
func Ask(ctx context.Context, p *policy.Policy, hashes ...Hash) ([]Report, error) {
	c, err := newClient(p.KeyLookup(), nil, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	defer c.closeIdleConnections()
	return c.report(ctx, p, hashes, noRecord)
}

func noRecord(*Hash) record { return record{} }

// report looks up the hashes. last returns the record that fills in unusable fields.
func (c *client) report(ctx context.Context, p *policy.Policy, hashes []Hash, last func(*Hash) record) ([]Report, error) {
	body, err := c.lookUp(ctx, hashes, nil)
	if err != nil {
		return nil, err
	}
	return decodeReports(body, p, hashes, last)
}
