package secure

import (
	"log/slog"
	"strings"
	"testing"
)

// A mode of TLS that cannot be meant is refused, by an error that names the flag.
func TestModesThatCannotBe(t *testing.T) {
	for want, p := range map[string]Port{
		`peer: --peer-tls-mode is "both"`:                              {Name: "peer", Nodes: true, Cert: "c", Key: "k", Mode: "both"},
		"peer: --peer-tls-mode is accept, but there is no certificate": {Name: "peer", Nodes: true, Mode: AcceptTLS},
		`grpc: --tls-mode is "dial", must be accept or require`:        {Name: "grpc", Cert: "c", Key: "k", Mode: DialTLS},
		"grpc: --tls-mode is accept, but there is no certificate":      {Name: "grpc", Mode: AcceptTLS},
		"http: --tls-ca cannot be used with --tls-mode=accept":         {Name: "http", Cert: "c", Key: "k", CA: "a", Mode: AcceptTLS},
	} {
		if _, err := Open(p, slog.New(slog.DiscardHandler)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
