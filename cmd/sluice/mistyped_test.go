package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/overten/sluice/customer/policy"
)

func TestVersionFlag(t *testing.T) {
	t.Parallel()
	_, want, _ := command(t, "", "version")
	for _, flag := range []string{"--version", "-v"} {
		if code, out, stderr := command(t, "", flag); code != 0 || out != want || !strings.HasPrefix(out, "sluice ") {
			t.Errorf("%s: %d %q %s, want %q", flag, code, out, stderr, want)
		}
	}
}

func TestTheNearestFlagIsNamed(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"serve --port 1":          "unknown flag: --port: this command has --grpc, by default 127.0.0.1:7070, and --http, by default 127.0.0.1:7080",
		"serve -p 1":              "unknown flag: -p: this command has --grpc,",
		"serve --listen=:1":       "unknown flag: --listen: this command has --grpc,",
		"gateway --port 1":        "this command has --listen,",
		"demo --port 1":           "this command has --listen,",
		"check --host a":          "this command has --addr,",
		"top --url a":             "this command has --admin,",
		"gateway --limiter a":     "set the field limiter",
		"serve --config a":        "this flag belongs to sluice gateway; did you mean --envoy-config or --policy?",
		"acquire --cost 1":        "this flag belongs to sluice check, release; did you mean --request-cost?",
		"status --token-file a":   "did you mean --admin-token-file?",
		"check --reserve 1":       "this flag belongs to sluice acquire; see sluice check --help",
		"check --api-key a":       "did you mean --key?",
		"check --kye a":           "did you mean --key?",
		"check --Key a":           "did you mean --key?",
		"check --org a":           "did you mean --organization?",
		"top -n 5":                "unknown flag: -n: did you mean --limit?",
		"leases --count 5":        "did you mean --limit?",
		"top -x":                  "unknown flag: -x: see sluice top --help",
		"inspect -n a":            "did you mean --name?",
		"inspect --identity a":    "did you mean --hash?",
		"reset --sha256 a":        "unknown flag: --sha256: did you mean --hash?",
		"reset --name Acme GmbH":  "if the value of --name has spaces, put it in quotes",
		"check --json":            "use -o json",
		"policy check --outpt a":  "did you mean --output?",
		"serve --version":         "use sluice --version",
		"--vesrion":               "did you mean --version?",
		"-version":                "use --version",
		"serve -help":             "use --help",
		"serve -polcy a":          "unknown flag: -polcy: did you mean --policy?",
		"version -output=json":    "use --output",
		"version ---output json":  "use --output",
		"release --nothing-alike": "unknown flag: --nothing-alike: see sluice release --help",
	} {
		if code, _, stderr := command(t, "", strings.Fields(line)...); code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("%s: %d %s, want %s", line, code, stderr, want)
		}
	}
}

func TestEachFlagIsFoundWithOneDashOrAFurtherLetter(t *testing.T) {
	t.Parallel()
	eachFlag(newRoot(), func(cmd *cobra.Command, f *pflag.Flag) {
		for _, typed := range []string{"-" + f.Name, "--" + f.Name + "x"} {
			args := strings.Fields(cmd.CommandPath())[1:]
			args = append(args, typed)
			if strings.HasPrefix(typed, "-o") { // that is -o with a value, and a command without the argument would run
				args = append(args, "json")
			}
			if code, _, stderr := command(t, "", args...); code == 0 || !strings.Contains(strings.Replace(stderr, typed+":", "", 1), "--"+f.Name) {
				t.Errorf("%v: %d %s", args, code, stderr)
			}
		}
	})
}

func TestAKeyInAWrongPlaceIsNotRepeated(t *testing.T) {
	t.Parallel()
	check := "check --addr " + startNode(t, "tiers: {free: {windows: [{limit: 10}]}}\n")
	anyKey := []string{"KEY", "--KEY", "help KEY", "completion bash KEY", "check -KEY", "check -kKEY", "check -key=KEY", "check ---key=KEY", "check --keyKEY",
		"check --key:KEY", "check --kye=KEY", "check --cost KEY", "check --explain=KEY", "acquire --ttl KEY", "inspect KEY", "policy KEY"}
	for key, lines := range map[string][]string{
		"9fA3c0d1e2B4secret77": anyKey,
		"sk_live_secret":       append(anyKey, "version -o KEY", "policy check KEY", check+" --key a --limit KEY", "check --key a --addr KEY", "demo --log-level KEY"),
	} {
		for _, line := range lines {
			code, out, stderr := command(t, "", strings.Fields(strings.ReplaceAll(line, "KEY", key))...)
			if code == 0 || strings.Contains(out+stderr, "secret") {
				t.Errorf("%s: %d %s%s", line, code, out, stderr)
			}
		}
	}
}

func TestEveryCommandRejectsAPastedKey(t *testing.T) {
	t.Parallel()
	const key = "sk_live_secret"
	for _, line := range []string{
		"policy hash", "policy check policy.yaml --key", "inspect --key", "reset --key", "usage set --used 0 --key",
		"check --key", "acquire --key", "inspect --key -", "policy check policy.yaml --key -",
	} {
		for _, pasted := range []string{"Bearer " + key, "API_KEY=" + key, "X-Api-Key: " + key, key + "\u200b"} {
			args := strings.Fields(line)
			if strings.HasSuffix(line, "--key") {
				args = append(args, pasted)
			}
			code, out, stderr := command(t, pasted+"\n", args...)
			if code == 0 || out != "" || strings.Contains(stderr, "secret") || !regexp.MustCompile(`only the whole key|U\+200B`).MatchString(stderr) {
				t.Errorf("%s with %q: %d %s%s", line, pasted, code, out, stderr)
			}
		}
	}
	if _, out, stderr := command(t, key+"\r\n \r\n", "policy", "hash"); out != policy.HashKey(key)+"\n" {
		t.Errorf("with a blank line after the key: %s%s", out, stderr)
	}
}
