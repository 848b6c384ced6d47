package servecmd

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/server"
)

// xdsFlags say from which xDS server a node gets its rules for Envoy.
type xdsFlags struct {
	server, nodeID string
	wait           bool
	tls            secure.Dialer
}

// add defines the flags on to.
func (f *xdsFlags) add(to *pflag.FlagSet) {
	to.StringVar(&f.server, "xds-server", "", "`address` of an xDS server, such as Envoy Gateway, to get rate limit rules from instead of --envoy-config")
	to.StringVar(&f.nodeID, "xds-node-id", server.DefaultXDSNodeID, "node `id` to send to the xDS server")
	to.BoolVar(&f.wait, "xds-wait", true, "become ready only after receiving rules from the xDS server. If false, wait only for the first attempt, at most 3 seconds")
	cli.AddDialer(to, &f.tls, "xds-", "the xDS server")
}

// config returns the node's settings for xDS, nil without --xds-server. It returns an error if flags for TLS or the node id are
// given without --xds-server, or if a file for TLS is wrong. The settings must not be used then.
func (f *xdsFlags) config() (*server.XDS, error) {
	switch {
	case f.server == "" && (f.tls != secure.Dialer{} || f.nodeID != "" && f.nodeID != server.DefaultXDSNodeID):
		return nil, errors.New("--xds-server: is missing: the other --xds-* flags need it")
	case f.server == "":
		return nil, nil
	}
	return &server.XDS{Server: f.server, NodeID: f.nodeID, TLS: f.tls, NoWait: !f.wait}, cli.CheckCredentials("xds-", f.tls.CA, f.tls.Cert, f.tls.Key)
}
