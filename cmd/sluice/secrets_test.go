package main

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/textfile"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

func TestProbableMistake(t *testing.T) {
	for secret, want := range map[string]string{
		"0123456789abcdef":                    "",
		"correct horse battery staple":        "",
		"\x00\x01\n\x80\xff0123456789":        "",
		"\uFEFF0123456789abcdef":              "a byte-order mark",
		"\xff\xfe0\x001\x00":                  "a byte-order mark",
		"# the secret\r\n0123456789abcdef":    "several lines",
		`"0123456789abcdef"`:                  "quotes or a comment",
		"0123456789abcdef # of the cluster":   "quotes or a comment",
		"# 0123456789abcdef commented it out": "quotes or a comment",
		"-----BEGIN CERTIFICATE-----\nMIIB":   textfile.PEM,
		operatedPolicy:                        textfile.Policy,
	} {
		if got := probableMistake([]byte(secret)); got != want {
			t.Errorf("%q: %q, want %q", secret, got, want)
		}
	}
}

func TestReadGossipKeys(t *testing.T) {
	file := func(content string) string {
		path := filepath.Join(t.TempDir(), "keys")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	first, second := strings.Repeat("a", 32), strings.Repeat("b", 16)
	a, b := base64.StdEncoding.EncodeToString([]byte(first)), base64.StdEncoding.EncodeToString([]byte(second))
	keys, err := readGossipKeys(file("\uFEFF# the newest first\r\n\"" + a + "\"\r\n" + b + " # until Monday\r\n"))
	if err != nil || len(keys) != 2 || string(keys[0]) != first || string(keys[1]) != second {
		t.Errorf("%q, %v", keys, err)
	}
	for content, want := range map[string]string{
		"# none\n":               "contains no key",
		a + "\n\nno base64":      "line 3 is not base64",
		strings.Repeat("ab", 32): "line 1: a gossip key must have 16, 24 or 32 bytes, but this key has 48",
	} {
		path := file(content)
		if _, err := readGossipKeys(path); err == nil || !strings.HasPrefix(err.Error(), path) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", content, err, want)
		}
	}
}

// The hash is the same whichever editor or shell has written the key.
func TestPolicyHash(t *testing.T) {
	for _, in := range []string{"sk_a", "sk_a\n", "\uFEFFsk_a\r\n", "\xff\xfes\x00k\x00_\x00a\x00\r\x00\n\x00"} {
		if code, out, stderr := command(t, in, "policy", "hash"); code != 0 || out != policy.HashKey("sk_a")+"\n" {
			t.Errorf("%q: %d %q %s", in, code, out, stderr)
		}
	}
	long := strings.Repeat("k", limiter.MaxKeyLen)
	if _, out, _ := command(t, "\uFEFF"+long+"\r\n", "policy", "hash"); out != policy.HashKey(long)+"\n" {
		t.Errorf("the longest key: %q", out)
	}
	for in, want := range map[string]string{
		"sk_a \r\n": "spaces", `"sk_a"`: "quotes", "sk_a # mine": "comment", "# mine\nsk_a\n": "several lines", " \n": "1 to 256 bytes", "z\xfcrich": "not UTF-8",
	} {
		if code, out, stderr := command(t, in, "policy", "hash"); code != exitFailed || out != "" || !strings.Contains(stderr, want) || strings.Contains(stderr, "sk_a") {
			t.Errorf("%q: %d %q %q, want %q", in, code, out, stderr, want)
		}
	}
}
