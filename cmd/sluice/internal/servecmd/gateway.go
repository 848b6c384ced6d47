package servecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/socket/address"
)

// gatewayFlags are the flags of `sluice gateway`.
type gatewayFlags struct {
	listen, upstream, configFile, admin string
	accessLog                           string
	clientPort, adminPort               secure.Port
	maxConnections                      int
	drainTimeout                        time.Duration
	logs                                logFlags
	dial                                cli.DialFlags

	version string // of the program
}

// accessLogHelp is the reference for the access log's format.
const accessLogHelp = `Each line of the --access-log has those of the following fields that apply to the request:

  time                when the request began, in UTC
  request_id          the X-Request-Id, which clients can choose, so it may not be unique
  upstream_request_id the upstream's own X-Request-Id, which the client got instead
  customer            the key's name
  organization        the ID of the key's organization
  key_sha256          the key's hash, as in the policy and in sluice inspect --hash
  address             the client's address, if the request has no key
  method              the HTTP method, or OTHER if it is not a standard one
  route               the pattern of the matching route, or "" if none matched
  status              the HTTP status, or 0 if the client disconnected before the response began
  grpc_status         the status code of a gRPC call
  error               the error code, if the gateway wrote the error response
  aborted             true if the response was incomplete
  duration_ms         the time from the start of the request to the end of the response
  denied_by           the limit that denied the request
  would_deny_by       in a dry run, the limit that would have denied the request
  would_deny          in a dry run, the reason for that denial
  would_deny_subject  in a dry run, whose limit it was: key, organization or also
  model               the AI model that the client requested
  tokens              the input, cached input, cache write and output tokens, which don't overlap
  cache_write_1h      how many of the tokens in cache_write are cached for an hour
  tool_calls          the calls of the provider's own tools, such as web_search
  weighted_tokens     the tokens and tool calls multiplied by the model's prices
  estimated           true if any of the charged tokens are the gateway's estimate
  admitted            when the nodes allowed the request
  units               how much the request used of the key's requests and of each meter
  organization_units  how much the request used of the organization's limits
  charge              whether the nodes counted these units

The field charge has one of these values:

  confirmed           the nodes counted the units
  unconfirmed         the nodes didn't confirm the final cost, or a background job may change it
  undecided           no node decided in time, so the line shows 0 units; a node that responded
                      too late may still have counted the request
  limiting_off        nothing was counted, because limiting is switched off

The objects denied_by and would_deny_by have the fields reason, subject (key, organization, address
or also), meter, limit, window and retry_after_seconds. With the subject also, the field tier names
the route's entry. The field kind is fixed for a fixed window, and token_bucket for a bucket. Its
limit is the burst, and its window is how long it takes to fill. The reason is one of the denial
reasons in docs/counting.md, in lowercase, or one of the gateway's own:

  key_missing          the request has no API key
  body_too_large       the tier's max_body, or 1 MiB if the gateway reads values from the body
  allowance_used_up    the fail-open allowance
  preflights_limited   the limit on CORS preflights
  usage_reads_limited  the limit on calls to usage routes
  uploads_limited      the memory for one key's unfinished prompts`

// NewGateway returns the command `sluice gateway`. The gateway reports version in its metrics.
func NewGateway(version string) *cobra.Command {
	flags := gatewayFlags{version: version}
	cmd := &cobra.Command{
		Use:   "gateway --upstream URL",
		Short: "Run a reverse proxy that rate limits an HTTP API",
		Long: `Gateway is a reverse proxy that runs in front of your API (the upstream). For each request, it calls
a Sluice node to check the API key and its limits. It enforces rate limits, concurrency limits and
upload limits, and returns errors in the format that docs/contract.md describes.

Without --config, clients send their API key as a bearer token or in X-Api-Key, and keys must begin
with sk_live_. The gateway then calls the node at 127.0.0.1:7070 and enforces no concurrency limits.
To change that, set policy, key_from, limiter and routes in the configuration file. The file
also says whether to fail open or fail closed when no node responds. See docs/sluice-gateway.md.

The gateway reloads its configuration and policy when the files change, and on SIGHUP. If a file is
invalid, the gateway keeps the previous version. Changing these settings needs a restart: limiter,
target_only, fail, allowance, timeout and upstream_proxy. To reload all files and see the result,
run sluice reload.

To turn off all limits in an emergency, add the line "limiting: off" to the configuration.

On SIGTERM or SIGINT, the gateway finishes its in-flight requests and exits.

The --tls-* flags secure the connections to the nodes. The --listen-tls-* flags secure the
connections from your API's clients.

` + accessLogHelp,
		Example: `  sluice gateway --upstream http://127.0.0.1:9000
  sluice gateway --upstream http://api.internal --config gateway.yaml \
    --listen 0.0.0.0:8080 --admin 0.0.0.0:8090
  sluice gateway --upstream http://api.internal --listen 0.0.0.0:443 \
    --listen-tls-cert api.pem --listen-tls-key api.key`,
		Args: cli.OnlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			stdout := cmd.OutOrStdout() // runService replaces it with a writer that drops lines without counting them
			return runService(cmd, &flags.logs, func(log *slog.Logger, hangups <-chan os.Signal) error {
				flags.ignoreClientVariables(cmd.Flags(), log)
				noteLoopback(log, cmd.Flags(), "listen")
				return flags.serve(cmd.Context(), stdout, log, hangups)
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&flags.listen, "listen", "127.0.0.1:8080", "listen `address` for your API's clients")
	f.StringVar(&flags.clientPort.Cert, "listen-tls-cert", "", "PEM `file` with the server certificate, which turns on TLS and HTTP/2 for --listen. The file is reloaded when it changes")
	f.StringVar(&flags.clientPort.Key, "listen-tls-key", "", "PEM `file` with the private key for --listen-tls-cert")
	f.StringVar(&flags.upstream, "upstream", "", "`URL` of the API behind the gateway (required)")
	f.StringVar(&flags.configFile, "config", "", "configuration `file`")
	f.StringVar(&flags.admin, "admin", "", "listen `address` of the admin port, which serves /livez, /readyz and /metrics (default none)")
	f.StringVar(&flags.accessLog, "access-log", "", "`file` for the access log (one JSON line per request), or - for standard output. The file is reopened after log rotation (default none)")
	addAdminPort(f, &flags.adminPort)
	f.IntVar(&flags.maxConnections, "max-connections", 0, "maximum number of client connections; further connections are closed immediately (default the system's limit)")
	f.DurationVar(&flags.drainTimeout, "drain-timeout", gateway.DefaultDrainTimeout, "how long to wait after SIGTERM for in-flight requests to finish and their costs to be settled")
	flags.dial.Add(f, "")
	flags.logs.add(cmd)
	cmd.SetUsageFunc(cli.Usage(gatewayGroups...))
	check := newGatewayCheck()
	check.SetUsageFunc(cli.Usage()) // it would inherit the groups, but doesn't have their flags
	cmd.AddCommand(check)
	return cmd
}

// serve runs a gateway until ctx ends, and lets requests under way finish for --drain-timeout. It returns an error if
// a flag, a file or a port cannot be used, or if requests were cut off. The gateway reads its configuration file
// again when the file changes, and at each signal from hangups. serve blocks meanwhile. It checks the flags, and opens and closes
// the ports, itself.
func (f *gatewayFlags) serve(ctx context.Context, stdout io.Writer, log *slog.Logger, hangups <-chan os.Signal) error {
	if err := f.check(); err != nil {
		return err
	}
	upstream, err := parseUpstream(f.upstream)
	if err != nil {
		return err
	}
	run := gatewayRun{
		config: config.Default(), upstream: upstream, log: log, drainTimeout: f.drainTimeout,
		accessLog: f.accessLog, stdout: stdout, version: f.version,
	}
	var file *config.File
	if f.configFile != "" {
		file = config.Open(f.configFile)
		if run.config, err = file.Load(); err != nil {
			return err
		}
		if file.Empty() {
			log.Warn("starting with the default configuration", "file", f.configFile, "reason", config.ErrEmpty.Error())
		}
	}
	if run.options, err = f.dial.ClientOptions(log); err != nil {
		return err
	}
	run.credentials, run.tokenFile = f.dial.Opened, f.dial.TokenFile
	if _, err := address.Targets(run.config.Limiter, f.dial.Target("7070")); err != nil {
		return fmt.Errorf("%s: limiter: %w", f.configFile, err)
	}
	if err := f.openPorts(&run); err != nil {
		return err
	}
	run.background = append(run.background, func(ctx context.Context, gw *gateway.Gateway) { gw.Follow(ctx, file, hangups) })
	reloads := listenForReloads(ctx, log)
	defer reloads.close()
	run.background = append(run.background, func(ctx context.Context, gw *gateway.Gateway) {
		notifyStarted(log)
		reloads.serve(ctx, func() error { return errors.Join(gw.Reload(file), f.reloadCredentials(run.watched)) })
	})
	return run.serve(ctx)
}

// ignoreClientVariables undoes the variables that an operator has exported for commands such as sluice status. There,
// SLUICE_ADMIN_TLS_CA verifies a node, and SLUICE_ADMIN is the node's address. Without a certificate of its own, the
// gateway's admin port can't use a CA, so these variables are not meant for it.
func (f *gatewayFlags) ignoreClientVariables(flags *pflag.FlagSet, log *slog.Logger) {
	variables := flags.Lookup("admin-tls-ca").Annotations[cli.SetByVariable]
	if variables == nil || f.adminPort.Cert != "" || f.adminPort.Key != "" || len(f.adminPort.Allow) > 0 {
		return
	}
	f.adminPort.CA = ""
	if address := flags.Lookup("admin").Annotations[cli.SetByVariable]; address != nil {
		f.admin, variables = "", slices.Concat(variables, address)
	}
	log.Warn("ignoring environment variables that seem to be meant for sluice status. To require client certificates "+
		"on this gateway's admin port, also set --admin-tls-cert and --admin-tls-key", "variables", variables)
}

// reloadCredentials reads the certificates and tokens of the gateway's ports and of its calls to the nodes, and returns why any
// were rejected.
func (f *gatewayFlags) reloadCredentials(guards []*secure.Guard) error {
	err := f.dial.Reload()
	for _, guard := range guards {
		err = errors.Join(err, guard.Reload())
	}
	if err != nil {
		return fmt.Errorf("the gateway rejected the new certificates or tokens and is keeping the previous ones: %w", err)
	}
	return nil
}

// check returns an error that names each flag with an invalid value, or nil. It does not check --upstream, the
// configuration or the files for TLS.
func (f *gatewayFlags) check() error {
	errs := []error{checkListen("listen", f.listen, "8080"), checkOptional("admin", f.admin, "8090")}
	if f.maxConnections < 0 {
		errs = append(errs, fmt.Errorf("--max-connections: is %d, must not be negative", f.maxConnections))
	}
	if f.drainTimeout < 0 {
		errs = append(errs, fmt.Errorf("--drain-timeout: is %v, must not be negative", f.drainTimeout))
	}
	return errors.Join(errs...)
}

// severalURLs matches a list of upstreams: a second URL or host:port after a separator, or a comma in
// the host. A comma alone may be part of a path.
var severalURLs = regexp.MustCompile(`(?i)[,;\s]\s*(https?://|[\w.-]+:\d+(/|,|$))|^https?://[^/@]*,[^/@]*(/|$)`)

// parseUpstream returns the URL that --upstream gives. It must be http or https, with a host. No error contains a
// password from the URL.
func parseUpstream(s string) (*url.URL, error) {
	if severalURLs.MatchString(strings.TrimSpace(s)) {
		return nil, errors.New("--upstream: is a list, but " + cli.OneUpstream)
	}
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, fmt.Errorf("--upstream: %q is not an HTTP or HTTPS URL: use a URL such as http://127.0.0.1:9000", address.Redact(s))
	}
	if err := gateway.CheckUpstream(u); err != nil {
		return nil, fmt.Errorf("--upstream: %w", err)
	}
	return u, nil
}
