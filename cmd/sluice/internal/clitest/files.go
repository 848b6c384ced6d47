package clitest

import (
	"encoding/base64"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

// UserFiles writes files that people mistake for each other into a folder, and returns the folder.
func UserFiles(t *testing.T) string {
	t.Helper()
	server := httptest.NewTLSServer(nil)
	server.Close()
	certificate := server.Certificate().Raw
	block := func(kind string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: certificate}))
	}
	var words strings.Builder
	words.WriteString("\xff\xfe") // what PowerShell writes
	for _, unit := range utf16.Encode([]rune(block("PRIVATE KEY"))) {
		words.WriteString(string([]byte{byte(unit), byte(unit >> 8)}))
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"cert.pem": block("CERTIFICATE"), "cert.der": string(certificate), "plain.key": block("PRIVATE KEY"), "locked.key": block("ENCRYPTED PRIVATE KEY"),
		"crlf.key": strings.ReplaceAll(block("PRIVATE KEY"), "\n", "\r\n"), "utf16.key": words.String(),
		"one-line.pem": strings.ReplaceAll(block("CERTIFICATE"), "\n", `\n`), "base64.pem": base64.StdEncoding.EncodeToString([]byte(block("CERTIFICATE"))),
		"policy.yaml": Policy, "gateway.yaml": "limiter: 127.0.0.1:1\n", "tokens": strings.Repeat("a", 64) + "\n", "empty": "",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
