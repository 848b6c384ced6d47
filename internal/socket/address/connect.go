package address

import (
	"errors"
	"strconv"
	"strings"
)

// connectHints have the usual causes of gRPC's errors about a connection that cannot be made or used. The first
// whose text is in the message applies.
var connectHints = []struct {
	text string
	hint error
}{
	{"name resolver error: produced zero addresses", ErrUnknownName},
	{"connection refused", errors.New("nothing is listening at this address: start the node, or fix the address")},
	{"looked like an HTTP/1.1 header", ErrNotGRPC},
	{"error reading server preface: http2: frame too large", ErrNotGRPC},
	{"received from server: 404 (Not Found)", ErrNotGRPC}, // HTTP/2
	{"first record does not look like a TLS handshake", ErrPlainText},
	{"x509: certificate signed by unknown authority", errors.New("add the CA that signed the server's certificate to the TLS options")},
	{"x509: certificate is ", errOtherName}, // valid for ..., or not valid for any names
	{"x509: cannot validate certificate for ", errOtherName},
	{"handshake failed: EOF", errors.New("the server closed the connection during the TLS handshake: the port may not use TLS, or may be the wrong port")},
	{"handshake failed: context deadline exceeded", errors.New("the TLS handshake timed out: the port may not use TLS, " +
		"or the server may be frozen or overloaded")},
	{"remote error: tls: ", errors.New("the server requires a client certificate, or rejected the one that this client sent")},
	{"use of closed network connection", errors.New("the server accepts connections but does not respond: it may be frozen or overloaded")},
	{"error reading server preface", ErrClosedAtOnce},
	{"failed to write client preface", ErrClosedAtOnce},
	{"write: broken pipe", ErrClosedAtOnce}, // the client was still writing when the server closed
	{"write: connection reset by peer", ErrClosedAtOnce},
}

var errOtherName = errors.New("connect with a host name that is in the server's certificate, or set that name in the TLS options")

// These are the causes of a failed call that callers act on. An error of the Go client matches its
// cause with errors.Is.
var (
	// ErrUnknownName means that the address does not resolve.
	ErrUnknownName = errors.New("DNS has no address for this name")
	// ErrNotGRPC is certain: the address is no port of a node for gRPC.
	ErrNotGRPC = errors.New("the port speaks HTTP and not gRPC: use the node's gRPC port")
	// ErrPlainText is certain: only the client speaks TLS.
	ErrPlainText = errors.New("the port speaks plain text: leave out the TLS options, or use the port that has TLS")
	// ErrClosedAtOnce is a guess: a server that speaks TLS closes connections in plain text, but so does a proxy without a server.
	ErrClosedAtOnce = errors.New("the server closed the connection immediately: it may require TLS or a different client certificate, " +
		"or this may be the wrong port or a container's published port without a node behind it")
	// ErrNoBackend is ErrClosedAtOnce for a port that is known not to speak TLS. Diagnose never returns it.
	ErrNoBackend = errors.New("the port accepts connections and closes them immediately, as a proxy or a container's published port does " +
		"when nothing is behind it: in a container, the node must listen on 0.0.0.0 instead of 127.0.0.1")
	// ErrNeedsTLS is certain: only the server speaks TLS. It takes a handshake to find that out, so Diagnose never returns it.
	ErrNeedsTLS = errors.New("the port speaks TLS and this client does not")
)

// ExplainConnect returns message, an error text of gRPC about a failed connection, with the likely cause in brackets
// behind it. If it knows none, it returns message as it is.
func ExplainConnect(message string) string {
	if hint := Diagnose(message); hint != nil {
		return message + " (" + hint.Error() + ")"
	}
	return message
}

// Diagnose returns the likely cause of a failed connection, or nil if it knows none. message is
// gRPC's error text, which is all that gRPC passes on of the original error.
func Diagnose(message string) error {
	for _, h := range connectHints {
		if strings.Contains(message, h.text) {
			return h.hint
		}
	}
	return nil
}

// IsTLSRejection reports whether gRPC's error text, from a client that uses TLS, means that one side has
// rejected the other's certificate or protocol. In TLS 1.3 the server checks a client's certificate after
// the client has finished its handshake, and a reset may overtake the alert.
func IsTLSRejection(message string) bool {
	if strings.Contains(message, "x509: ") || strings.Contains(message, "tls: ") {
		return true
	}
	return errors.Is(Diagnose(message), ErrClosedAtOnce) && !strings.Contains(message, "handshake failed")
}

// ConnectProblem returns what an error text of gRPC says about a failed connection, for people: without the words that gRPC puts around
// the cause, and with the remedy if it is known. message may be a result of [ExplainConnect]. If it is not about a connection, the result
// is "".
func ConnectProblem(message string) string {
	hint := ""
	if cause := Diagnose(message); cause != nil {
		hint = cause.Error()
	}
	if _, lookup, ok := strings.Cut(message, "record lookup error: "); ok {
		return lookup
	}
	_, quoted, ok := strings.Cut(message, "connection error: desc = ")
	if !ok {
		return hint
	}
	cause, err := strconv.QuotedPrefix(quoted)
	if err == nil {
		cause, err = strconv.Unquote(cause)
	}
	if err != nil {
		cause = quoted
	}
	cause = strings.TrimPrefix(cause, "transport: ")
	cause = strings.TrimPrefix(cause, "Error while dialing: ")
	cause = strings.TrimPrefix(cause, "authentication handshake failed: ")
	switch {
	case hint == "":
		return cause
	case strings.HasPrefix(cause, "dial "), strings.Contains(cause, "x509: "): // has details that the hint lacks
		return cause + ": " + hint
	}
	return hint
}
