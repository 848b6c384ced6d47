package main

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/overten/sluice/internal/textfile"
)

// userFiles writes files that people mistake for each other into a folder, and returns the folder.
func userFiles(t *testing.T) string {
	t.Helper()
	server := httptest.NewTLSServer(nil)
	server.Close()
	certificate := server.Certificate().Raw
	block := func(kind string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: certificate}))
	}
	words := "\xff\xfe" // what PowerShell writes
	for _, unit := range utf16.Encode([]rune(block("PRIVATE KEY"))) {
		words += string([]byte{byte(unit), byte(unit >> 8)})
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"cert.pem": block("CERTIFICATE"), "cert.der": string(certificate), "plain.key": block("PRIVATE KEY"), "locked.key": block("ENCRYPTED PRIVATE KEY"),
		"crlf.key": strings.ReplaceAll(block("PRIVATE KEY"), "\n", "\r\n"), "utf16.key": words,
		"one-line.pem": strings.ReplaceAll(block("CERTIFICATE"), "\n", `\n`), "base64.pem": base64.StdEncoding.EncodeToString([]byte(block("CERTIFICATE"))),
		"policy.yaml": operatedPolicy, "gateway.yaml": "limiter: 127.0.0.1:1\n", "tokens": strings.Repeat("a", 64) + "\n", "empty": "",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Whoever gives a flag another flag's file reads which flag it is, what the file seems to be, and what to give instead.
func TestFilesOfOtherFlags(t *testing.T) {
	dir := userFiles(t)
	const token = "with openssl rand -hex 32"
	for _, c := range []struct {
		holds      content
		file, want string // want is "" for a file that is right
	}{
		{certificates, "cert.pem", ""},
		{certificates, "cert.der", "this is a certificate in DER format: convert it to PEM with openssl x509 -inform der -in FILE -out NEW"},
		{certificates, "one-line.pem", `the file has \n in place of line breaks: write these, by printf %b "$PEM"`},
		{certificates, "base64.pem", "the file is in base64, as kubectl prints secrets: decode it with base64 -d"},
		{certificates, "plain.key", "this is a private key, but the flag needs a certificate"},
		{certificates, "utf16.key", "this is a private key, but the flag needs a certificate"},
		{certificates, "policy.yaml", "this seems to be " + textfile.Policy + ", but the flag needs a certificate in PEM format"},
		{certificates, "tokens", "the file has no certificate in PEM format (starting with -----BEGIN)"},
		{certificates, "empty", "the file is empty: it must contain a certificate in PEM format"},
		{certificates, "", "is a directory"},
		{certificates, "missing", "no such file or directory"},
		{privateKey, "plain.key", ""},
		{privateKey, "crlf.key", ""},
		{privateKey, "utf16.key", ""},
		{privateKey, "locked.key", "the key has a passphrase: remove the passphrase with openssl pkey -in FILE -out NEW"},
		{privateKey, "cert.pem", "this is a certificate, but the flag needs the private key"},
		{privateKey, "gateway.yaml", "this seems to be " + textfile.GatewayConfig + ", but the flag needs a key in PEM format"},
		{tokens, "tokens", ""},
		{tokens, "cert.pem", "this seems to be " + textfile.PEM + ", but must contain one token per line: generate a token " + token},
		{tokens, "policy.yaml", "this seems to be " + textfile.Policy + ", but must contain one token per line: generate a token " + token},
	} {
		path := filepath.Join(dir, c.file)
		err := checkFiles([]flagFile{{"some-file", path, c.holds}, {"not-set", "", c.holds}})
		if want := fmt.Sprintf("--some-file: %s: %s", path, c.want); (err == nil) != (c.want == "") || err != nil && err.Error() != want {
			t.Errorf("%d, %s: %v, want %s", c.holds, c.file, err, want)
		}
	}
}

// Each command checks the files of all its flags for certificates, keys and tokens before it opens a port or connects.
func TestCommandsNameTheFlagOfAFile(t *testing.T) {
	wrong := filepath.Join(userFiles(t), "policy.yaml")
	node := []string{"serve", "--name=a", "--max-keys=1000", "--grpc=127.0.0.1:0", "--http=127.0.0.1:0", "--peer=127.0.0.1:0", "--gossip=127.0.0.1:0", "--admin=127.0.0.1:0"}
	gateway := []string{"gateway", "--upstream=http://127.0.0.1:1", "--listen=127.0.0.1:0", "--admin=127.0.0.1:0"}
	for _, c := range []struct {
		command, flags []string
	}{
		{node, []string{"tls-ca", "tls-cert", "tls-key", "peer-tls-ca", "peer-tls-cert", "peer-tls-key", "admin-tls-ca", "admin-tls-cert", "admin-tls-key", "grpc-token-file", "http-token-file", "admin-token-file"}},
		{gateway, []string{"tls-ca", "tls-cert", "tls-key", "token-file", "listen-tls-cert", "listen-tls-key", "admin-tls-ca", "admin-tls-cert", "admin-tls-key", "admin-token-file"}},
		{[]string{"check", "--addr=127.0.0.1:1", "--key=k"}, []string{"tls-ca", "tls-cert", "tls-key", "token-file"}},
		{[]string{"release", "--addr=127.0.0.1:1", "--lease-id=a"}, []string{"tls-ca", "tls-cert", "tls-key", "token-file"}},
		{[]string{"status", "--admin=127.0.0.1:1"}, []string{"admin-tls-ca", "admin-tls-cert", "admin-tls-key", "admin-token-file"}},
	} {
		for _, flag := range c.flags {
			code, _, stderr := command(t, "", append(c.command[:len(c.command):len(c.command)], "--"+flag, wrong)...)
			if want := "--" + flag + ": " + wrong + ": this seems to be " + textfile.Policy; code == 0 || !strings.Contains(stderr, want) {
				t.Errorf("%s --%s: %d %s", c.command[0], flag, code, stderr)
			}
		}
	}
	// Flags that need another.
	for want, flag := range map[string]string{
		"--admin-tls-ca: is missing: --admin-allow needs a CA to verify client certificates": "--admin-allow=ops.example",
		"--admin-tls-cert: is missing: --admin-tls-ca also needs a server certificate":       "--admin-tls-ca=" + wrong,
	} {
		for _, service := range [][]string{node, gateway} {
			if _, _, stderr := command(t, "", append(service[:len(service):len(service)], flag)...); !strings.Contains(stderr, want) {
				t.Errorf("%s %s: %s", service[0], flag, stderr)
			}
		}
	}
	for flag, want := range map[string]string{
		"--tls-cert": "--tls-key: is missing: --tls-cert needs its private key", "--tls-key": "--tls-cert: is missing: --tls-key needs its certificate",
	} {
		if _, _, stderr := command(t, "", "check", "--addr=127.0.0.1:1", "--key=k", flag, wrong); !strings.Contains(stderr, want) {
			t.Errorf("%s alone: %s", flag, stderr)
		}
	}
}

// A file that a variable names is not on the command line, so the error names the variable.
func TestErrorsNameTheVariableOfAFile(t *testing.T) {
	t.Setenv("SLUICE_POLICY", "/no/such/policy.yaml")
	if _, _, stderr := command(t, "", "serve", "--max-keys=1000", "--grpc=127.0.0.1:0", "--http=", "--peer=127.0.0.1:0", "--gossip=127.0.0.1:0", "--admin="); !strings.HasSuffix(stderr, "no such file or directory (SLUICE_POLICY sets --policy)\n") {
		t.Error(stderr)
	}
}
