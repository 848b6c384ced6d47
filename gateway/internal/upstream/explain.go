package upstream

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
)

// Explain adds advice for the operator to err, an error of RoundTrip, if TLS may be the cause. It
// returns any other error unchanged.
func Explain(err error) error {
	var plain tls.RecordHeaderError
	var untrusted x509.UnknownAuthorityError
	var named x509.HostnameError
	switch {
	case errors.As(err, &plain):
		return fmt.Errorf("%w (the upstream does not use TLS: use http:// in --upstream)", err)
	case errors.As(err, &untrusted):
		return fmt.Errorf("%w (set SSL_CERT_FILE to a PEM file that contains the upstream's CA certificate)", err)
	case errors.As(err, &named):
		return fmt.Errorf("%w (use a host name from the upstream's certificate in --upstream)", err)
	case errors.Is(err, io.EOF):
		return fmt.Errorf("%w (the upstream closed the connection without responding: if this happens on every request, try https:// in --upstream)", err)
	}
	return err
}
