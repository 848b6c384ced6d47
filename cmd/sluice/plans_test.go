package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The node and the gateway of the guide must start with its files and command lines.
func TestThePlanOfTheManualStarts(t *testing.T) {
	page, err := os.ReadFile("../../docs/plans.md")
	if err != nil {
		t.Fatal(err)
	}
	dir, files := t.TempDir(), map[string]string{}
	for _, m := range regexp.MustCompile("(?s)```yaml\n# (\\S+)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		files[m[1]] = m[2]
	}
	for _, m := range regexp.MustCompile(`openssl rand -hex 32 > (\S+)`).FindAllStringSubmatch(string(page), -1) {
		files[m[1]] = strings.Repeat("0123456789abcdef", 4)
	}
	files["gateway.yaml"] += "limiter: " + takenAddress(t) + "\n"
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for command, ports := range map[string][]string{
		"serve":   {"--grpc", anyPort, "--admin", anyPort, "--peer", anyPort, "--gossip", anyPort, "--bootstrap-after", "1ms"},
		"gateway": {"--listen", anyPort},
	} {
		line := regexp.MustCompile(`(?m)^sluice (` + command + ` .*)`).FindStringSubmatch(string(page))[1]
		cmd := process(t, append(strings.Fields(line), ports...)...)
		cmd.Dir = dir
		start(t, cmd, "msg=ready")
		t.Cleanup(func() { _ = cmd.Wait() }) // it was killed with the test's context
	}
}
