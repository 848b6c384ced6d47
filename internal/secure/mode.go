package secure

import (
	"errors"
	"fmt"
)

// A Mode says whether a port with a certificate takes plain text too, while TLS is turned on or off in a running cluster.
// Each step is one rolling restart of the nodes. The empty mode is RequireTLS.
//
// Between nodes it also says how a node connects to others. Two nodes understand each other if their modes are the same or
// neighbours in the order of the constants; a node without certificates comes before AcceptTLS.
//
// The ports for gateways have no DialTLS. While all nodes have AcceptTLS, gateways change one by one. The mode of a port
// takes no check away from it: callers in plain text need a token if those with TLS do, and since they cannot show a
// certificate, AcceptTLS is refused on a port that demands one. A port's callers in plain text are its PlainCallers: with
// RequireTLS they would be refused, health checks included.
//
// The port for operators has no mode, as a few tools use it, which can change with it.
type Mode string

// The modes.
const (
	AcceptTLS  Mode = "accept"  // takes TLS and plain text; between nodes: dials plain text
	DialTLS    Mode = "dial"    // only between nodes: dials TLS, takes both
	RequireTLS Mode = "require" // takes TLS only; between nodes: dials it
)

// validateMode returns an error if the port cannot have its mode.
func (p Port) validateMode() error {
	flags, modes := "--tls", "accept or require"
	if p.Nodes {
		flags, modes = "--peer-tls", "accept, dial or require"
	}
	switch {
	case p.Mode == "":
		return nil
	case p.Mode != AcceptTLS && p.Mode != RequireTLS && (p.Mode != DialTLS || !p.Nodes):
		return fmt.Errorf("%s-mode is %q, must be %s", flags, p.Mode, modes)
	case !p.Encrypted():
		return fmt.Errorf("%s-mode is %s, but there is no certificate: set %s-cert, or remove the mode flag", flags, p.Mode, flags)
	case p.Mode == AcceptTLS && !p.Nodes && p.CA != "":
		return errors.New("--tls-ca cannot be used with --tls-mode=accept, because callers without TLS cannot send a client certificate: " +
			"set --tls-ca only with --tls-mode=require")
	}
	return nil
}

// DialsTLS reports whether a node with this port connects to other nodes by TLS.
func (p Port) DialsTLS() bool { return p.Encrypted() && p.Mode != AcceptTLS }

// TakesPlainText reports whether the port, though it has a certificate, also takes callers that speak plain text. Between
// nodes nothing authenticates these.
func (p Port) TakesPlainText() bool {
	return p.Encrypted() && (p.Mode == AcceptTLS || p.Mode == DialTLS)
}
