package servecmd

import "github.com/overten/sluice/cmd/sluice/internal/cli"

// serveGroups are the sections of `sluice serve --help`. Every flag of a node must be in one.
var serveGroups = []cli.FlagGroup{
	{Title: "Common flags", Flags: []string{
		"policy", "grpc", "http", "admin", "data-dir",
	}},
	{Title: "Cluster", Flags: []string{
		"name", "join", "key-file", "peer", "gossip", "advertise", "zone", "label",
		"bootstrap-after", "min-members", "when-lost", "set-aside",
	}},
	{Title: "Memory and connections", Flags: []string{
		"max-keys", "when-full", "max-lease-mib", "max-connections", "max-connection-age",
	}},
	{Title: "Logs and monitoring", Flags: []string{
		"log-level", "log-format", "metrics", "healthcheck", "trace-endpoint",
	}},
	{Title: "Security for gateways and clients", Flags: []string{
		"tls-cert", "tls-key", "tls-ca", "tls-mode", "grpc-allow", "grpc-token-file", "http-allow", "http-token-file",
	}},
	{Title: "Security between nodes", Flags: []string{
		"peer-tls-cert", "peer-tls-key", "peer-tls-ca", "peer-tls-mode", "peer-allow", "gossip-key-file", "gossip-key-mode",
	}},
	adminSecurity,
	{Title: "Envoy and other gateways", Flags: []string{
		"http-ietf-headers", "envoy-authz", "envoy-ratelimit", "envoy-config",
	}},
	{Title: "Rules from an xDS server", Flags: []string{
		"xds-server", "xds-node-id", "xds-wait", "xds-tls", "xds-tls-ca", "xds-tls-cert", "xds-tls-key", "xds-tls-name",
	}},
}

// gatewayGroups are the sections of `sluice gateway --help`. Every flag of a gateway must be in one.
var gatewayGroups = []cli.FlagGroup{
	{Title: "Common flags", Flags: []string{
		"upstream", "config", "listen", "admin",
	}},
	{Title: "Connections from your API's clients", Flags: []string{
		"listen-tls-cert", "listen-tls-key", "max-connections", "drain-timeout",
	}},
	{Title: "Connections to the nodes", Flags: []string{
		"tls", "tls-ca", "tls-name", "tls-cert", "tls-key", "token-file",
	}},
	{Title: "Logs", Flags: []string{
		"log-level", "log-format", "access-log",
	}},
	adminSecurity,
}

var adminSecurity = cli.FlagGroup{Title: "Security for the admin port", Flags: []string{
	"admin-tls-cert", "admin-tls-key", "admin-tls-ca", "admin-allow", "admin-token-file",
}}
