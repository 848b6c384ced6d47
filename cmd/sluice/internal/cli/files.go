package cli

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/overten/sluice/internal/configfile/textfile"
	"github.com/overten/sluice/internal/secure"
)

// A FlagFile is a file that a flag names.
type FlagFile struct {
	flag, path string // path is "" if the flag is not set
	holds      content
}

// TokenFile describes a flag that names a file with tokens. flag has no dashes.
func TokenFile(flag, path string) FlagFile { return FlagFile{flag, path, tokens} }

// content is what a file must have.
type content int

const (
	certificates content = iota // in PEM
	privateKey                  // in PEM
	tokens
)

// CheckFiles returns an error with a line for each file that cannot be read, or that has something else than its flag wants. The
// line names the flag, and says what the file seems to be. CheckFiles leaves out pipes, which can be read only once, and does not
// check whether a certificate is valid. It skips files whose path is "".
func CheckFiles(files []FlagFile) error {
	var errs []error
	for _, f := range files {
		if info, err := os.Stat(f.path); f.path == "" || err == nil && !info.Mode().IsRegular() && !info.IsDir() {
			continue
		}
		data, err := textfile.Read(f.path, textfile.SmallFile)
		if of, ok := errors.AsType[*fs.PathError](err); ok {
			err = of.Err
		}
		if err == nil {
			err = f.holds.check(data)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("--%s: %s: %w", f.flag, f.path, err))
		}
	}
	return errors.Join(errs...)
}

// check returns an error if data, the bytes of a file, lacks what c stands for: a certificate in PEM, a key in PEM without a
// passphrase, or tokens. The error says what the file seems to be, or what to do. It names neither the file nor its flag.
func (c content) check(data []byte) error {
	if c == tokens {
		return secure.CheckTokens(data)
	}
	kind, _ := textfile.Kind(data)
	var hasCertificate, hasKey, locked bool // locked: the first key, which is the one that counts, has a passphrase
	for block, rest := pem.Decode(textfile.Decode(data)); block != nil; block, rest = pem.Decode(rest) {
		switch {
		case block.Type == "CERTIFICATE":
			hasCertificate = true
		case strings.HasSuffix(block.Type, "PRIVATE KEY") && !hasKey:
			hasKey = true
			locked = block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED")
		}
	}
	wanted := "certificate"
	if c == privateKey {
		wanted = "key"
	}
	_, notDER := x509.ParseCertificate(data)
	switch {
	case c == privateKey && locked:
		return errors.New("the key has a passphrase: remove the passphrase with openssl pkey -in FILE -out NEW")
	case c == certificates && hasCertificate, c == privateKey && hasKey:
		return nil
	case len(bytes.TrimSpace(data)) == 0:
		return fmt.Errorf("the file is empty: it must contain a %s in PEM format", wanted)
	case hasCertificate:
		return errors.New("this is a certificate, but the flag needs the private key")
	case hasKey:
		return errors.New("this is a private key, but the flag needs a certificate")
	case bytes.Contains(data, []byte("-----BEGIN ")) && bytes.Contains(data, []byte(`\n`)):
		return errors.New(`the file has \n in place of line breaks: write these, by printf %b "$PEM"`)
	case bytes.HasPrefix(bytes.TrimSpace(data), []byte("LS0tLS1CRUdJTi")): // -----BEGIN
		return errors.New("the file is in base64, as kubectl prints secrets: decode it with base64 -d")
	case notDER == nil:
		return errors.New("this is a certificate in DER format: convert it to PEM with openssl x509 -inform der -in FILE -out NEW")
	case kind != "" && kind != textfile.PEM:
		return fmt.Errorf("this seems to be %s, but the flag needs a %s in PEM format", kind, wanted)
	}
	return fmt.Errorf("the file has no %s in PEM format (starting with -----BEGIN)", wanted)
}

// CheckPort checks the files of p for TLS and those in more, and that no flag lacks another that it needs. The error has a line
// for each flag that is missing or wrong. prefix is what precedes "tls-cert" in the flags' names, as "peer-", or "". allow is the
// name of the flag for p.Allow, without dashes; "": there is none. p.TokenFile is checked only if it is in more.
func CheckPort(prefix, allow string, p secure.Port, more ...FlagFile) error {
	var missing error
	switch {
	case len(p.Allow) > 0 && p.CA == "":
		missing = fmt.Errorf("--%stls-ca: is missing: --%s needs a CA to verify client certificates", prefix, allow)
	case p.CA != "" && p.Cert == "" && p.Key == "":
		missing = fmt.Errorf("--%[1]stls-cert: is missing: --%[1]stls-ca also needs a server certificate", prefix)
	}
	return errors.Join(missing, CheckCredentials(prefix, p.CA, p.Cert, p.Key, more...))
}

// CheckCredentials checks the files at the paths ca, cert and key, and those in more. A path may be "", but cert and key need
// each other. The error has a line for each flag that is missing or wrong. prefix is what precedes "tls-cert" in the flags'
// names, as "peer-", or "". It does not check that the key fits the certificate.
func CheckCredentials(prefix, ca, cert, key string, more ...FlagFile) error {
	var missing error
	switch {
	case cert != "" && key == "":
		missing = fmt.Errorf("--%[1]stls-key: is missing: --%[1]stls-cert needs its private key", prefix)
	case cert == "" && key != "":
		missing = fmt.Errorf("--%[1]stls-cert: is missing: --%[1]stls-key needs its certificate", prefix)
	}
	files := []FlagFile{{prefix + "tls-ca", ca, certificates}, {prefix + "tls-cert", cert, certificates}, {prefix + "tls-key", key, privateKey}}
	return errors.Join(missing, CheckFiles(append(files, more...)))
}
