package servecmd

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
)

// An oldEnvironment sets the flags of `sluice serve` from the variables of envoyproxy/ratelimit, with that service's defaults.
type oldEnvironment struct {
	flags *pflag.FlagSet
	read  map[string]bool // the variables that have a meaning
	err   error           // has a line for each variable with an invalid value
}

// setPorts sets the flags for addresses and TLS from the variables of envoyproxy/ratelimit, and turns off --http and
// --envoy-authz, which that service lacks. Flags that are set already stay. Errors go to e.err.
func (e *oldEnvironment) setPorts() {
	e.set("http", "", "")
	e.set("envoy-authz", "false", "")
	e.setAddress("grpc", "GRPC_HOST", "GRPC_PORT", "8081")
	e.setAddress("healthcheck", "HOST", "PORT", "8080")
	e.copy("max-connection-age", "GRPC_MAX_CONNECTION_AGE", "24h")
	if e.isTrue("USE_PROMETHEUS") {
		e.copy("metrics", "PROMETHEUS_ADDR", ":9090")
	}
	if e.isTrue("GRPC_SERVER_USE_TLS") {
		e.copy("tls-cert", "GRPC_SERVER_TLS_CERT", "")
		e.copy("tls-key", "GRPC_SERVER_TLS_KEY", "")
		e.copy("tls-ca", "GRPC_CLIENT_TLS_CACERT", "")
		e.copy("grpc-allow", "GRPC_CLIENT_TLS_SAN", "")
		if !e.flags.Changed("tls-cert") {
			e.fail("GRPC_SERVER_TLS_CERT", "is missing: with GRPC_SERVER_USE_TLS the port needs a certificate")
		}
	}
}

// setLogs sets --log-level and --log-format from LOG_LEVEL, by default warn, and LOG_FORMAT. Flags that are set already stay. It
// does not check the level: logFlags.logger does.
func (e *oldEnvironment) setLogs() {
	level := strings.ToLower(e.text("LOG_LEVEL", "warn"))
	nearest := map[string]string{"trace": "debug", "warning": "warn", "fatal": "error", "panic": "error"}
	e.set("log-level", cmp.Or(nearest[level], level), "LOG_LEVEL")
	if strings.EqualFold(e.text("LOG_FORMAT", ""), "json") {
		e.set("log-format", "json", "LOG_FORMAT")
	}
}

// setRules sets --envoy-config, or the flags for xDS, as CONFIG_TYPE says. If --envoy-config or --xds-server is set already, that
// chooses the source instead. Errors go to e.err.
func (e *oldEnvironment) setRules() {
	kind := e.text("CONFIG_TYPE", "FILE")
	switch {
	case e.flags.Changed("envoy-config"):
	case e.flags.Changed("xds-server"), kind == "GRPC_XDS_SOTW":
		e.setXDS()
	case kind == "FILE":
		folder := filepath.Join(e.text("RUNTIME_ROOT", "/srv/runtime_data/current"), e.text("RUNTIME_SUBDIRECTORY", ""), e.text("RUNTIME_APPDIRECTORY", "config"))
		e.set("envoy-config", folder, "RUNTIME_ROOT/RUNTIME_SUBDIRECTORY/RUNTIME_APPDIRECTORY")
	default:
		e.fail("CONFIG_TYPE", fmt.Sprintf("%q is neither FILE nor GRPC_XDS_SOTW", kind))
	}
}

// setXDS sets the --xds-… flags from the variables of envoyproxy/ratelimit, or to its defaults. Flags that are set already stay.
// Errors go to e.err.
func (e *oldEnvironment) setXDS() {
	const server = "CONFIG_GRPC_XDS_SERVER_URL"
	e.set("xds-server", strings.TrimPrefix(e.text(server, "localhost:18000"), "dns:///"), server)
	e.copy("xds-node-id", "CONFIG_GRPC_XDS_NODE_ID", "default")
	starts, needsRules := e.isTrue("FORCE_START_WITHOUT_INITIAL_CONFIG"), e.isTrue("HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED")
	e.set("xds-wait", strconv.FormatBool(!starts || needsRules), "FORCE_START_WITHOUT_INITIAL_CONFIG")
	if e.isTrue("CONFIG_GRPC_XDS_SERVER_USE_TLS") {
		e.set("xds-tls", "true", "CONFIG_GRPC_XDS_SERVER_USE_TLS")
		e.copy("xds-tls-ca", "CONFIG_GRPC_XDS_SERVER_TLS_CACERT", "")
		e.copy("xds-tls-cert", "CONFIG_GRPC_XDS_CLIENT_TLS_CERT", "")
		e.copy("xds-tls-key", "CONFIG_GRPC_XDS_CLIENT_TLS_KEY", "")
		e.copy("xds-tls-name", "CONFIG_GRPC_XDS_SERVER_TLS_SAN", "")
	}
}

// answers returns what the variables of envoyproxy/ratelimit say about deciding and answering requests: shadow mode, counting
// together, merged domains and headers. It sets no flag. Errors go to e.err.
func (e *oldEnvironment) answers() server.Ratelimit {
	r := server.Ratelimit{
		Shadow: e.isTrue("SHADOW_MODE"), Together: e.isTrue("STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT"), MergeDomains: e.isTrue("MERGE_DOMAIN_CONFIG"),
	}
	if e.isTrue("LIMIT_RESPONSE_HEADERS_ENABLED") {
		r.Headers = policy.EnvoyHeaders{
			Limit:     e.header("LIMIT_LIMIT_HEADER", "RateLimit-Limit"),
			Remaining: e.header("LIMIT_REMAINING_HEADER", "RateLimit-Remaining"),
			Reset:     e.header("LIMIT_RESET_HEADER", "RateLimit-Reset"),
		}
	}
	return r
}

// tracesByGRPC reports whether traces are on, with OTLP over gRPC. The old service's default is HTTP, which a node does not speak.
func (e *oldEnvironment) tracesByGRPC() bool {
	return e.isTrue("TRACING_ENABLED") && strings.EqualFold(e.text("TRACING_EXPORTER_PROTOCOL", "http"), "grpc")
}

// oldVariable matches the names of the old service's variables, and the one that Envoy Gateway sets in vain.
var oldVariable = regexp.MustCompile(`^(REDIS|MEMCACHE|RUNTIME|CONFIG_GRPC_XDS|XDS_CLIENT|GRPC_(SERVER|CLIENT)_TLS|GRPC_MAX_CONNECTION|TRACING|PROMETHEUS|` +
	`STATSD|STATS|USE_DOG|LOCAL_CACHE|LIMIT)_|^(DEBUG_HOST|DEBUG_PORT|USE_STATSD|DISABLE_STATS|EXTRA_TAGS|EXPIRATION_JITTER_MAX_SECONDS|NEAR_LIMIT_RATIO|` +
	`CACHE_KEY_PREFIX|BACKEND_TYPE|RESPONSE_DYNAMIC_METADATA|FORCE_START_WITHOUT_INITIAL_CONFIG|HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED)$`)

// unread returns, sorted, the variables of envoyproxy/ratelimit that have a value which e has not read, and so have no effect.
// Call it once, after all others were read: it marks those that it returns as read.
func (e *oldEnvironment) unread() (names []string) {
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		ofService := cli.ServiceVariable.MatchString(name) && (strings.Contains(name, "_SERVICE_") || strings.Contains(name, "_PORT_"))
		if oldVariable.MatchString(name) && !e.read[name] && !ofService && e.text(name, "") != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// text returns the value of a variable, or fallback if it is empty. A link to a Service counts as empty: for one by the name grpc
// Kubernetes sets GRPC_PORT=tcp://…. It strips blanks and quotes, and marks the variable as read, so that unread leaves it out.
func (e *oldEnvironment) text(name, fallback string) string {
	e.read[name] = true
	value := cli.Unquoted(os.Getenv(name))
	if value == "" || strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://") {
		return fallback
	}
	return value
}

// isTrue returns the value of the boolean environment variable name, or false if it is empty, and marks it as read. For a value
// that is no boolean it returns false, and adds an error to e.err.
func (e *oldEnvironment) isTrue(name string) bool {
	value, err := strconv.ParseBool(e.text(name, "false"))
	if err != nil {
		e.fail(name, "must be true or false")
	}
	return value
}

var headerName = regexp.MustCompile(`^[\w-]+$`)

// header returns the value of the environment variable name, or fallback if it is empty, and marks it as read. If the value is no
// header's name, it adds an error to e.err, and returns the value all the same.
func (e *oldEnvironment) header(name, fallback string) string {
	value := e.text(name, fallback)
	if !headerName.MatchString(value) {
		e.fail(name, "must be a header name, such as "+fallback)
	}
	return value
}

// setAddress sets flag, given without dashes, to an address, unless it is set already. host and port are the names of environment
// variables; without them the address has 0.0.0.0 and usualPort. An invalid port adds an error to e.err.
func (e *oldEnvironment) setAddress(flag, host, port, usualPort string) {
	ip, number := strings.Trim(e.text(host, "0.0.0.0"), "[]"), e.text(port, usualPort)
	if _, err := strconv.ParseUint(number, 10, 16); err != nil && !e.flags.Changed(flag) {
		e.fail(port, fmt.Sprintf("%q is not a port, such as %s", number, usualPort))
	}
	e.set(flag, net.JoinHostPort(ip, number), host+":"+port)
}

// copy sets a flag to the value of a variable, or to fallback if that is empty.
func (e *oldEnvironment) copy(flag, name, fallback string) { e.set(flag, e.text(name, fallback), name) }

// set sets the flag of that name, given without dashes, to value, unless a SLUICE_… variable or an earlier call has set it. An
// empty value sets only --http, which it turns off. origin is the variable that errors name in place of the flag; "": its
// SLUICE_… variable. If the flag refuses value, the error goes to e.err.
func (e *oldEnvironment) set(flag, value, origin string) {
	if e.flags.Changed(flag) {
		return
	}
	var err error
	if value != "" || flag == "http" {
		err = e.flags.Set(flag, value)
	}
	if origin != "" {
		err = errors.Join(err, e.flags.SetAnnotation(flag, cli.SetByVariable, []string{origin}))
	}
	if err != nil {
		e.fail(origin, err.Error())
	}
}

// fail notes that a variable has an invalid value.
func (e *oldEnvironment) fail(name, why string) {
	e.err = errors.Join(e.err, fmt.Errorf("%s: %s", name, why))
}
