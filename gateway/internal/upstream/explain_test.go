package upstream

import (
	"crypto/x509"
	"io"
	"strings"
	"testing"
)

// An upstream whose certificate has another name is explained.
func TestWrongUpstreamIsExplained(t *testing.T) {
	err := x509.HostnameError{Certificate: new(x509.Certificate), Host: "api.example"}
	if got := Explain(err).Error(); got != err.Error()+" (use a host name from the upstream's certificate in --upstream)" {
		t.Error(got)
	}
	if got := Explain(io.EOF).Error(); !strings.Contains(got, "try https:// in --upstream") {
		t.Error(got)
	}
}
