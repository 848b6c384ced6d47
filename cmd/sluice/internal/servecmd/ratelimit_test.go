package servecmd

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/server"
)

// setenv sets variables, which are written as NAME=value and separated by blanks. It empties all others, as a machine may have HOST or PORT.
func setenv(t *testing.T, variables string) {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); name != "" {
			t.Setenv(name, "")
		}
	}
	for entry := range strings.FieldsSeq(variables) {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, value)
	}
}

func TestRatelimitSetsFlagsFromTheOldEnvironment(t *testing.T) {
	const xds = "CONFIG_TYPE=GRPC_XDS_SOTW "
	for env, want := range map[string]string{
		"": "grpc=0.0.0.0:8081 healthcheck=0.0.0.0:8080 metrics= http= envoy-authz=false log-level=warn log-format=text max-connection-age=24h0m0s " +
			"envoy-config=/srv/runtime_data/current/config xds-server= peer=127.0.0.1:0 gossip=127.0.0.1:0 admin=127.0.0.1:7090",
		"RUNTIME_ROOT=/data RUNTIME_SUBDIRECTORY=ratelimit RUNTIME_APPDIRECTORY=rules": "envoy-config=/data/ratelimit/rules",
		"HOST=:: PORT=1 GRPC_HOST=[::1] GRPC_PORT=2 USE_PROMETHEUS=1":                  "healthcheck=[::]:1 grpc=[::1]:2 metrics=:9090",
		"GRPC_PORT=tcp://10.0.0.1:80 PORT= PROMETHEUS_ADDR=:1":                         "grpc=0.0.0.0:8081 healthcheck=0.0.0.0:8080 metrics=",
		"GRPC_MAX_CONNECTION_AGE=30m":                                                  "max-connection-age=30m0s",
		"GRPC_MAX_CONNECTION_AGE=30m SLUICE_MAX_CONNECTION_AGE=0":                      "max-connection-age=0s",
		"LOG_LEVEL=WARNING LOG_FORMAT=json":                                            "log-level=warn log-format=json",
		"LOG_LEVEL=trace LOG_FORMAT=other":                                             "log-level=debug log-format=text",
		"GRPC_SERVER_TLS_CERT=c GRPC_CLIENT_TLS_CACERT=a":                              "tls-cert= tls-ca=",

		"GRPC_SERVER_USE_TLS=T GRPC_SERVER_TLS_CERT=c GRPC_SERVER_TLS_KEY=k GRPC_SERVER_TLS_CA_CERT=a":     "tls-cert=c tls-key=k tls-ca=",
		"GRPC_SERVER_USE_TLS=True GRPC_SERVER_TLS_CERT=c GRPC_CLIENT_TLS_CACERT=a GRPC_CLIENT_TLS_SAN=one": "tls-ca=a grpc-allow=[one]",

		xds: "xds-server=localhost:18000 xds-node-id=default xds-wait=true xds-tls=false envoy-config=",
		xds + "CONFIG_GRPC_XDS_SERVER_URL=dns:///eg:18001 FORCE_START_WITHOUT_INITIAL_CONFIG=true":   "xds-server=eg:18001 xds-wait=false",
		xds + "FORCE_START_WITHOUT_INITIAL_CONFIG=true HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED=true": "xds-wait=true",
		xds + "CONFIG_GRPC_XDS_SERVER_USE_TLS=true CONFIG_GRPC_XDS_SERVER_TLS_SAN=eg":                "xds-tls=true xds-tls-name=eg",

		"GRPC_PORT=none SLUICE_GRPC=:5 LOG_LEVEL=info SLUICE_LOG_LEVEL=error SLUICE_HTTP=:6": "grpc=:5 log-level=error http=:6",
		xds + "SLUICE_ENVOY_CONFIG=/rules":                                                   "envoy-config=/rules xds-server=",
		"SLUICE_XDS_SERVER=eg:1":                                                             "envoy-config= xds-server=eg:1",

		"SLUICE_JOIN=nodes:7946 GRPC_HOST=10.1.0.5":  "peer=10.1.0.5:7071 gossip=10.1.0.5:7946 admin=127.0.0.1:7090",
		"SLUICE_JOIN=nodes:7946 GRPC_HOST=fd00::5":   "peer=[fd00::5]:7071 gossip=[fd00::5]:7946",
		"SLUICE_JOIN=nodes:7946 GRPC_HOST=127.0.0.2": "peer=127.0.0.2:7071 admin=127.0.0.2:7090",
	} {
		t.Run(env, func(t *testing.T) {
			setenv(t, env)
			s := new(standIn)
			cmd := s.command()
			if err := s.configure(t.Context(), cmd); err != nil {
				t.Fatal(err)
			}
			for entry := range strings.FieldsSeq(want) {
				flag, value, _ := strings.Cut(entry, "=")
				if got := cmd.Flags().Lookup(flag).Value.String(); got != value {
					t.Errorf("--%s is %q, want %q", flag, got, value)
				}
			}
		})
	}
}

// standInWith returns the configuration of a node with these variables and arguments, and its warnings.
func standInWith(t *testing.T, env string, args ...string) (server.Config, string) {
	t.Helper()
	setenv(t, env)
	s, log := new(standIn), new(testlog.Log)
	if err := s.configure(t.Context(), s.command()); err != nil {
		t.Fatal(err)
	}
	s.warn(log.Logger(slog.LevelWarn), args)
	c, err := s.config(log.Logger(slog.LevelWarn))
	if err != nil {
		t.Fatal(err)
	}
	s.adjust(&c)
	return c, log.String()
}

func TestRatelimitTakesTheSettingsOfAnswers(t *testing.T) {
	if c, _ := standInWith(t, "LIMIT_LIMIT_HEADER=Most"); *c.Ratelimit != (server.Ratelimit{}) {
		t.Errorf("by default: %+v", c.Ratelimit)
	}
	c, _ := standInWith(t, "LIMIT_RESPONSE_HEADERS_ENABLED=true LIMIT_LIMIT_HEADER=Most "+
		"SHADOW_MODE=1 MERGE_DOMAIN_CONFIG=true STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT=TRUE")
	want := server.Ratelimit{
		Shadow: true, Together: true, MergeDomains: true, Headers: policy.EnvoyHeaders{Limit: "Most", Remaining: "RateLimit-Remaining", Reset: "RateLimit-Reset"},
	}
	if *c.Ratelimit != want {
		t.Errorf("%+v, want %+v", c.Ratelimit, want)
	}
}

func TestRatelimitSaysWhatItIgnores(t *testing.T) {
	c, log := standInWith(t, "REDIS_URL=redis://:hunter2@redis REDIS_SERVICE_HOST=10.0.0.1 REDIS_PORT=tcp://10.0.0.1:6379 REDIS_PORT_6379_TCP_PROTO=tcp "+
		"ENVOY_RATELIMIT_PORT=tcp://10.0.0.2:8081 CONFIG_TYPE=GRPC_XDS_SOTW RUNTIME_ROOT=/data DEBUG_PORT=6070 QUOTA_MODE=true GRPC_UDS=/socket "+
		"USE_CALENDAR_MONTH_RATE_LIMIT=true TRACING_ENABLED=true OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:1", "-password=hunter2", "hunter2")
	for _, want := range []string{
		`ignored="DEBUG_PORT, REDIS_URL, RUNTIME_ROOT, -password, argument 2"`, "QUOTA_MODE has no effect", "GRPC_UDS has no effect", "tracing is off",
		"USE_CALENDAR_MONTH_RATE_LIMIT is ignored",
	} {
		if !strings.Contains(log, want) || strings.Contains(log, "hunter2") {
			t.Errorf("the log must have %s, and no password:\n%s", want, log)
		}
	}
	if c.Trace != nil {
		t.Error("traces go to a collector for HTTP")
	}
	c, log = standInWith(t, "TRACING_ENABLED=true TRACING_EXPORTER_PROTOCOL=grpc OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:1")
	if c.Trace == nil || strings.Contains(log, "tracing is off") {
		t.Errorf("with a collector for gRPC nothing is traced:\n%s", log)
	}
}

func TestErrorsOfRatelimitNameVariables(t *testing.T) {
	pair := pkitest.New(t, "gateway").Issue("ratelimit")
	none := filepath.Join(t.TempDir(), "none")
	const xds = "CONFIG_TYPE=GRPC_XDS_SOTW CONFIG_GRPC_XDS_SERVER_URL=127.0.0.1:1 "
	withTLS := "GRPC_SERVER_USE_TLS=true GRPC_SERVER_TLS_CERT=" + pair.Cert + " "
	for env, want := range map[string]string{
		"SHADOW_MODE=yes":          "SHADOW_MODE: must be true or false",
		"CONFIG_TYPE=xds":          `CONFIG_TYPE: "xds" is neither`,
		"GRPC_PORT=grpc":           `GRPC_PORT: "grpc" is not a port`,
		"LOG_LEVEL=loud":           `LOG_LEVEL: "loud" is not one of`,
		"SLUICE_MAX_KEYS=0":        "SLUICE_MAX_KEYS: is 0",
		"RUNTIME_ROOT=" + none:     "(set by RUNTIME_ROOT/RUNTIME_SUBDIRECTORY/RUNTIME_APPDIRECTORY)",
		"GRPC_SERVER_USE_TLS=true": "GRPC_SERVER_TLS_CERT: is missing",
		withTLS:                    "GRPC_SERVER_TLS_KEY: is missing: GRPC_SERVER_TLS_CERT needs its private key",

		withTLS + "GRPC_SERVER_TLS_KEY=" + none:                                            "GRPC_SERVER_TLS_KEY: " + none + ": no such file",
		"LIMIT_RESPONSE_HEADERS_ENABLED=1 LIMIT_RESET_HEADER=a:b":                          "LIMIT_RESET_HEADER: must be a header name",
		"USE_PROMETHEUS=true PROMETHEUS_ADDR=19001":                                        "PROMETHEUS_ADDR: ",
		"SLUICE_JOIN=127.0.0.1:1 GRPC_HOST=192.0.2.1":                                      "SLUICE_JOIN: needs SLUICE_KEY_FILE",
		xds + "CONFIG_GRPC_XDS_SERVER_URL=gateway:port":                                    "CONFIG_GRPC_XDS_SERVER_URL: ",
		xds + "CONFIG_GRPC_XDS_SERVER_USE_TLS=1 CONFIG_GRPC_XDS_SERVER_TLS_CACERT=" + none: "CONFIG_GRPC_XDS_SERVER_TLS_CACERT: " + none,
	} {
		t.Run(want, func(t *testing.T) {
			setenv(t, "HOST=127.0.0.1 PORT=0 GRPC_HOST=127.0.0.1 GRPC_PORT=0 SLUICE_ADMIN= "+env)
			var out strings.Builder
			cmd := NewRatelimit("")
			cmd.SetErr(&out)
			code := cli.Run(t.Context(), cmd, []string{})
			_, text, _ := strings.Cut(out.String(), "sluice: ")
			if code != cli.ExitFailed || !strings.Contains(text, want) || strings.Contains(text, "--") {
				t.Errorf("exit code %d, %q; want %q, and no flag", code, text, want)
			}
		})
	}
}
