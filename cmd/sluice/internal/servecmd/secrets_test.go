package servecmd

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/internal/configfile/textfile"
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
		clitest.Policy:                        textfile.Policy,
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
