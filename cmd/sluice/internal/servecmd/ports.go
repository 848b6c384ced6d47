package servecmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/server"
)

// portFlags say who may connect to the ports of a node, and with which certificates the node answers.
type portFlags struct {
	gateways, peer, admin secure.Port
	httpAllow             []string
	most                  int
	maxAge                time.Duration
}

// add defines the flags on to.
func (f *portFlags) add(to *pflag.FlagSet) {
	addPort(to, &f.gateways, "", "gateways")
	to.StringVar((*string)(&f.gateways.Mode), "tls-mode", "", "require (TLS only, the default) or accept (--grpc and --http also accept plaintext, for moving gateways to TLS one at a time). Needs --tls-cert")
	to.StringSliceVar(&f.gateways.Allow, "grpc-allow", nil, "DNS or URI `names` of the client certificates that can call --grpc. In *.example.com, the * matches one label (default --http-allow, or else any name)")
	to.StringVar(&f.gateways.TokenFile, "grpc-token-file", "", "`file` with bearer tokens for --grpc, one per line. A caller can send a token instead of a client certificate")
	to.StringSliceVar(&f.httpAllow, "http-allow", nil, "`names` of the client certificates that can call --http (default --grpc-allow, or else any name)")
	addPort(to, &f.peer, "peer-", "other nodes")
	to.StringVar((*string)(&f.peer.Mode), "peer-tls-mode", "", "step in turning TLS between nodes on or off: accept (connect in plaintext, accept both), dial (connect with TLS, accept both) or require (TLS only, the default). Finish each step on all nodes before the next. Needs --peer-tls-cert")
	to.StringSliceVar(&f.peer.Allow, "peer-allow", nil, "`names` of the certificates that are accepted from other nodes (default any name)")
	addAdminPort(to, &f.admin)
	to.IntVar(&f.most, "max-connections", server.DefaultMaxConnections, "maximum number of connections on each port; further connections are closed immediately")
	to.DurationVar(&f.maxAge, "max-connection-age", 3*time.Minute, "how long a connection to --grpc is used before the node asks its client to reconnect, so that the client finds added nodes. Calls and streams are not interrupted. 0 turns this off")
}

// addPort defines the flags for the certificates of the port p, with prefix before their names. whose names the
// callers of the port in the help texts.
func addPort(to *pflag.FlagSet, p *secure.Port, prefix, whose string) {
	to.StringVar(&p.Cert, prefix+"tls-cert", "", "PEM `file` with the server certificate to present to "+whose+". The port then accepts only TLS 1.3")
	to.StringVar(&p.Key, prefix+"tls-key", "", "PEM `file` with the private key for --"+prefix+"tls-cert")
	to.StringVar(&p.CA, prefix+"tls-ca", "", "PEM `file` with the CA that verifies the client certificates of "+whose+". Turns on mutual TLS (mTLS)")
}

// addAdminPort defines the flags for the port for operators: certificates, permitted names and tokens.
func addAdminPort(to *pflag.FlagSet, p *secure.Port) {
	addPort(to, p, "admin-", "operators")
	to.StringSliceVar(&p.Allow, "admin-allow", nil, "`names` of the client certificates that can use the admin port (default any name)")
	to.StringVar(&p.TokenFile, "admin-token-file", "", "`file` with bearer tokens for the admin port, one per line. An operator can send a token instead of a client certificate")
}

// ports returns the settings of the node's ports. The port for HTTP has the certificates of the port for gRPC, but
// its own list of permitted names, and no tokens.
func (f *portFlags) ports() server.Ports {
	http := f.gateways
	http.Allow, http.TokenFile = f.httpAllow, ""
	return server.Ports{GRPC: f.gateways, HTTP: http, Peer: f.peer, Admin: f.admin, MaxConnections: f.most, MaxConnectionAge: f.maxAge}
}

// check returns an error with a line for each flag whose file is missing or wrong.
func (f *portFlags) check() error {
	if f.maxAge != 0 && f.maxAge < time.Second {
		return fmt.Errorf("--max-connection-age: is %v, must be at least 1s, or 0 to keep connections open", f.maxAge)
	}
	return errors.Join(
		cli.CheckPort("", "grpc-allow", f.gateways, cli.TokenFile("grpc-token-file", f.gateways.TokenFile)),
		cli.CheckPort("peer-", "peer-allow", f.peer),
		cli.CheckPort("admin-", "admin-allow", f.admin, cli.TokenFile("admin-token-file", f.admin.TokenFile)),
	)
}
