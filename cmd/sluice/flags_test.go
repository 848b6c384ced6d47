package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/servecmd"
)

// eachFlag calls f with each flag of each command.
func eachFlag(cmd *cobra.Command, f func(*cobra.Command, *pflag.Flag)) {
	cmd.Flags().VisitAll(func(flag *pflag.Flag) { f(cmd, flag) })
	for _, below := range cmd.Commands() {
		eachFlag(below, f)
	}
}

// White space, empty entries and line breaks do not matter in any list, on the command line or in the environment.
func TestListsAreReadAlike(t *testing.T) {
	t.Parallel()
	lists := 0
	eachFlag(newRoot(), func(cmd *cobra.Command, flag *pflag.Flag) {
		list, ok := flag.Value.(pflag.SliceValue)
		if !ok {
			return
		}
		lists++
		for _, text := range []string{" a, ,b\n  c,\r\n\n", "d", ""} {
			if err := cmd.Flags().Set(flag.Name, text); err != nil {
				t.Error(err)
			}
		}
		if got := list.GetSlice(); !slices.Equal(got, []string{"a", "b", "c", "d"}) {
			t.Errorf("%s --%s: %q", cmd.Name(), flag.Name, got)
		}
	})
	if lists < 5 {
		t.Errorf("only %d lists were found", lists)
	}
}

// A list that was given without an entry is refused: it would allow all callers, or let a node start alone.
func TestAListThatNamesNothing(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"--join= , ", "--grpc-allow=", "--peer-allow=,"} {
		name, _, _ := strings.Cut(flag, "=")
		if code, _, stderr := command(t, "", "serve", "--grpc", "127.0.0.1:0", "--log-level", "none", flag); code != cli.ExitFailed || !strings.Contains(stderr, name+": the list is empty") {
			t.Errorf("%q: %d %s", flag, code, stderr)
		}
	}
	if code, _, stderr := command(t, "", "serve", "--log-level", "none", "--join="); code != cli.ExitFailed || !strings.Contains(stderr, "--log-level") {
		t.Errorf("an empty --join: %d %s", code, stderr)
	}
}

// An empty variable, which Compose sets for one that is missing, leaves the default. For a port that may be missing
// it means that there is none.
func TestEmptyVariables(t *testing.T) {
	for _, name := range []string{"SLUICE_MAX_KEYS", "SLUICE_GRPC", "SLUICE_LOG_LEVEL", "SLUICE_HTTP", "SLUICE_JOIN"} {
		t.Setenv(name, "")
	}
	flags := servecmd.NewServe("").Flags()
	if err := cli.CompleteFlags(flags); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"max-keys": "10000000", "grpc": "127.0.0.1:7070", "log-level": "info", "http": ""} {
		if got := flags.Lookup(name).Value.String(); got != want {
			t.Errorf("--%s is %q, want %q", name, got, want)
		}
	}
}

// Quotes and carriage returns from an .env file do not become part of a value.
func TestVariablesInQuotes(t *testing.T) {
	for name, value := range map[string]string{
		"SLUICE_MAX_KEYS": "\"200000\"\r", "SLUICE_NAME": "node-1\r", "SLUICE_LABEL": " 'prod' ", "SLUICE_ENVOY_AUTHZ": "false ",
		"SLUICE_BOOTSTRAP_AFTER": "\t30s\r", "SLUICE_POLICY": `"/etc/my policy.yaml"`, "SLUICE_ADMIN": `""`, "SLUICE_JOIN": "a:7946, b:7946\r",
	} {
		t.Setenv(name, value)
	}
	flags := servecmd.NewServe("").Flags()
	if err := cli.CompleteFlags(flags); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"max-keys": "200000", "name": "node-1", "label": "prod", "envoy-authz": "false", "bootstrap-after": "30s",
		"policy": "/etc/my policy.yaml", "admin": "",
	} {
		if got := flags.Lookup(name).Value.String(); got != want {
			t.Errorf("--%s is %q, want %q", name, got, want)
		}
	}
}

// The error for a value of the wrong type says what the flag expects.
func TestValuesOfTheWrongType(t *testing.T) {
	for _, c := range []struct{ flag, value, want string }{
		{"max-lease-mib", "2G", `--max-lease-mib: "2G" is not a whole number`},
		{"max-keys", "2M", `--max-keys: "2M" is not a whole number`},
		{"envoy-authz", "yes", `--envoy-authz: "yes" is not true or false`},
		{"bootstrap-after", "10", `--bootstrap-after: "10" is not a number with its unit`},
	} {
		if _, _, stderr := command(t, "", "serve", "--log-level", "none", "--"+c.flag+"="+c.value); !strings.Contains(stderr, c.want) {
			t.Errorf("as a flag: %q, want %q", stderr, c.want)
		}
		name := cli.Variable(&pflag.Flag{Name: c.flag})
		t.Setenv(name, c.value)
		if _, _, stderr := command(t, "", "serve", "--log-level", "none"); !strings.Contains(stderr, name+": "+c.want) {
			t.Errorf("as a variable: %q, want %q", stderr, c.want)
		}
		t.Setenv(name, "")
	}
}

// An error about a flag that is not on the command line says where it comes from.
func TestErrorsNameTheVariableOfAFlag(t *testing.T) {
	t.Setenv("SLUICE_OUTPUT", "sideways")
	if _, _, stderr := command(t, "", "check", "--key", "k"); !strings.HasSuffix(stderr, "is not one of text, json (SLUICE_OUTPUT sets --output)\n") {
		t.Errorf("%q", stderr)
	}
	if _, _, stderr := command(t, "", "check", "--key", "k", "--output", "up"); strings.Contains(stderr, "SLUICE_OUTPUT") {
		t.Errorf("the flag is on the command line: %q", stderr)
	}
}

// A service warns of a misspelled variable, but not of those that Kubernetes sets for a Service with the name sluice.
func TestUnknownVariables(t *testing.T) {
	t.Parallel()
	got := cli.UnknownVariables(newRoot(), []string{
		"SLUICE_MAXKEYS=5", "SLUICE_GRPC_TLS_CERT=x", "SLUICE_MAX_KEYS=5", "SLUICE_ADDR=a:7070", "SLUICE_LEASE_ID=x", "HOME=/", "SLUICE=x",
		"SLUICE_SERVICE_HOST=10.0.0.1", "SLUICE_SERVICE_PORT=7070", "SLUICE_SERVICE_PORT_GRPC=7070", "SLUICE_PORT=tcp://10.0.0.1:7070",
		"SLUICE_PORT_7070_TCP=tcp://10.0.0.1:7070", "SLUICE_PORT_7070_TCP_PROTO=tcp", "SLUICE_ADMIN_PORT_7090_TCP_ADDR=10.0.0.1",
	})
	if want := []string{"SLUICE_GRPC_TLS_CERT", "SLUICE_MAXKEYS"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// Some commands ask a node's port for gateways, others that for operators.
func TestTheOtherFlagForANode(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		"unknown flag: --addr: this command has --admin, by default 127.0.0.1:7090": {"status", "--addr", "127.0.0.1:7070"},
		"unknown flag: --admin: this command has --addr, by default 127.0.0.1:7070": {"check", "--admin", "127.0.0.1:7090"},
	} {
		if code, _, stderr := command(t, "", args...); code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("%v: %d %s", args, code, stderr)
		}
	}
}

// Whoever leaves out a flag, or gives that of another command, reads what to write instead. The argument is not repeated, as it may be a key.
func TestArgumentsInPlaceOfFlags(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		"check takes only flags, as in: sluice check --key sk_live_abc":               {"check", "sk_live_secret"},
		"status takes only flags, as in: sluice status --admin 10.0.0.2:7090 -o json": {"status", "sk_live_secret"},
		"version takes only flags: see --help":                                        {"version", "sk_live_secret"},
		"unknown flag: --policy: set the field policy in the --config file":           {"gateway", "--policy", "policy.yaml"},
		"unknown flag: --polcy: did you mean --policy?":                               {"serve", "--polcy", "policy.yaml"},
		"unknown flag: --max_keys: did you mean --max-keys?":                          {"serve", "--max_keys=5"},
		"in -key: use --key": {"check", "-key", "sk_live_secret"},
		"policy needs a subcommand, check or hash, as in: sluice policy check policy": {"policy", "policy.yaml"},
	} {
		if code, _, stderr := command(t, "", args...); code == 0 || !strings.Contains(stderr, want) || strings.Contains(stderr, "secret") {
			t.Errorf("%v: %d %s", args, code, stderr)
		}
	}
}

// Scripts pad numbers with zeros, which does not make them octal. A prefix that names a base still counts.
func TestLeadingZerosDoNotCount(t *testing.T) {
	t.Parallel()
	numbers := 0
	for _, root := range []*cobra.Command{newRoot(), servecmd.NewRatelimit("")} {
		eachFlag(root, func(cmd *cobra.Command, flag *pflag.Flag) {
			if !strings.Contains(flag.Value.Type(), "int") {
				return
			}
			numbers++
			for text, want := range map[string]string{"010": "10", "009": "9", "0_10": "10", "00": "0", "100": "100", "1_000": "1000", "0x10": "16", "0o10": "8"} {
				if err := flag.Value.Set(text); err != nil || flag.Value.String() != want {
					t.Errorf("%s --%s %s is %s, want %s (%v)", cmd.Name(), flag.Name, text, flag.Value, want, err)
				}
			}
		})
	}
	if numbers < 10 {
		t.Errorf("only %d flags for numbers were found", numbers)
	}
}
