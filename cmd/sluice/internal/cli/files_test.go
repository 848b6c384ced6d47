package cli_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/internal/configfile/textfile"
)

// Whoever gives a flag another flag's file reads which flag it is, what the file seems to be, and what to give instead.
func TestFilesOfOtherFlags(t *testing.T) {
	dir := clitest.UserFiles(t)
	const token = "with openssl rand -hex 32"
	for _, c := range []struct {
		holds      cli.Content
		file, want string // want is "" for a file that is right
	}{
		{cli.Certificates, "cert.pem", ""},
		{cli.Certificates, "cert.der", "this is a certificate in DER format: convert it to PEM with openssl x509 -inform der -in FILE -out NEW"},
		{cli.Certificates, "one-line.pem", `the file has \n in place of line breaks: write these, by printf %b "$PEM"`},
		{cli.Certificates, "base64.pem", "the file is in base64, as kubectl prints secrets: decode it with base64 -d"},
		{cli.Certificates, "plain.key", "this is a private key, but the flag needs a certificate"},
		{cli.Certificates, "utf16.key", "this is a private key, but the flag needs a certificate"},
		{cli.Certificates, "policy.yaml", "this seems to be " + textfile.Policy + ", but the flag needs a certificate in PEM format"},
		{cli.Certificates, "tokens", "the file has no certificate in PEM format (starting with -----BEGIN)"},
		{cli.Certificates, "empty", "the file is empty: it must contain a certificate in PEM format"},
		{cli.Certificates, "", "is a directory"},
		{cli.Certificates, "missing", "no such file or directory"},
		{cli.PrivateKey, "plain.key", ""},
		{cli.PrivateKey, "crlf.key", ""},
		{cli.PrivateKey, "utf16.key", ""},
		{cli.PrivateKey, "locked.key", "the key has a passphrase: remove the passphrase with openssl pkey -in FILE -out NEW"},
		{cli.PrivateKey, "cert.pem", "this is a certificate, but the flag needs the private key"},
		{cli.PrivateKey, "gateway.yaml", "this seems to be " + textfile.GatewayConfig + ", but the flag needs a key in PEM format"},
		{cli.Tokens, "tokens", ""},
		{cli.Tokens, "cert.pem", "this seems to be " + textfile.PEM + ", but must contain one token per line: generate a token " + token},
		{cli.Tokens, "policy.yaml", "this seems to be " + textfile.Policy + ", but must contain one token per line: generate a token " + token},
	} {
		path := filepath.Join(dir, c.file)
		err := cli.CheckFiles([]cli.FlagFile{c.holds.In("some-file", path), c.holds.In("not-set", "")})
		if want := fmt.Sprintf("--some-file: %s: %s", path, c.want); (err == nil) != (c.want == "") || err != nil && err.Error() != want {
			t.Errorf("%d, %s: %v, want %s", c.holds, c.file, err, want)
		}
	}
}
