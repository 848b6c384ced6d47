package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Commands refuse addresses that cannot work when they start. The error names the flag and says what to write
// instead. It shows no password.
func TestAddressesAreChecked(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gateway.yaml")
	if err := os.WriteFile(file, []byte("limiter: sluice\nfail: open\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const free = "127.0.0.1:0"
	for _, tt := range []struct{ args, want string }{
		{"serve --grpc http://127.0.0.1:7070", "--grpc: \"http://127.0.0.1:7070\" is a URL: write 127.0.0.1:7070"},
		{"serve --http 7080", "--http: \"7080\" is a port without a host: write 127.0.0.1:7080"},
		{"serve --peer 127.0.0.1:99999", "write 127.0.0.1:7071"},
		{"serve --gossip 127.0.0.1", "write 127.0.0.1:7946"},
		{"serve --admin *:7090", "write :7090"},
		{"serve --advertise 10.0.0.1:7946", "--advertise: \"10.0.0.1:7946\" is not a valid host: write 10.0.0.1"},
		{"serve --zone eu/west", "--zone: is \"eu/west\", must have only letters"},
		{"serve --zone " + strings.Repeat("z", 64), "--zone: has 64 bytes, at most 63"},
		{"serve --join seed:7946,tcp://seed", "--join: \"tcp://seed\" is a URL: write seed:7946"},
		{"serve --trace-endpoint http://me:secret@collector:4317", "--trace-endpoint: \"...@collector:4317\" contains a user name: write collector:4317"},
		{"gateway --upstream http://127.0.0.1:9 --listen 127.0.0.1", "--listen: \"127.0.0.1\" has no port"},
		{"gateway --upstream 127.0.0.1:9000 --listen " + free, "--upstream: \"127.0.0.1:9000\" is not an HTTP or HTTPS URL"},
		{"gateway --upstream http://127.0.0.1:99999 --listen " + free, "--upstream: \"127.0.0.1:99999\" has a port"},
		{"gateway --upstream http://me:sec%ret@api --listen " + free, "--upstream: \"http://...@api\" is not an HTTP or HTTPS URL"},
		{"gateway --upstream http://me:secret@api/v1?x=1 --listen " + free, "a query or a fragment: use http://api/v1"},
		{"gateway --upstream http://127.0.0.1:9 --listen " + free + " --config " + file, "limiter: \"sluice\" has no port: write sluice:7070"},
		{"demo --grpc " + free + " --listen 8080", "--listen: \"8080\" is a port without a host"},
		{"check --key k --addr http://me:secret@127.0.0.1:7070", "--addr: \"http://...@127.0.0.1:7070\" is a URL: write 127.0.0.1:7070"},
		{"acquire --key k --addr sluice -- true", "--addr: \"sluice\" has no port: write sluice:7070"},
		{"status --admin grpc://10.0.0.1", "--admin: \"grpc://10.0.0.1\" is a URL: write 10.0.0.1:7090"},
		{"inspect --key k --admin 10.0.0.1:0", "--admin: \"10.0.0.1:0\" has a port that is not from 1 to 65535"},
	} {
		code, _, stderr := command(t, "", strings.Fields(tt.args)...)
		if code == 0 || !strings.Contains(stderr, tt.want) || strings.Contains(stderr, "sec") && strings.Contains(stderr, "ret@") {
			t.Errorf("%s: exit code %d, want %s, got\n%s", tt.args, code, tt.want, stderr)
		}
	}
}
