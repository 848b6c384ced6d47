package secure_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
)

const token = "0123456789abcdef0123456789abcdef"

func tokenFile(t *testing.T, content string) string {
	t.Helper()
	return pkitest.Write(t, filepath.Join(t.TempDir(), "tokens"), []byte(content))
}

// Whatever an editor or a person puts around a token, node and client read the token.
func TestTokenFiles(t *testing.T) {
	for name, content := range map[string]string{
		"alone":               token,
		"byte-order mark":     "\uFEFF" + token + "\r\n",
		"marked comment":      "\uFEFF# of the gateways\r\n" + token,
		"UTF-16":              "\xff\xfe" + strings.Join(strings.Split(token, ""), "\x00") + "\x00",
		"quotes":              `"` + token + `"`,
		"comment behind":      token + " # of the gateways",
		"quotes and comment":  "'" + token + "'\t# of the gateways\r\n",
		"old Mac's line ends": "# of the gateways\r" + token + "\r",
		"comment in Latin-1":  "# f\xfcr alle\n" + token,
	} {
		path := tokenFile(t, content)
		g, err := secure.Open(secure.Port{TokenFile: path}, quiet)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if !g.Knows(token) {
			t.Errorf("%s: the node does not know the token", name)
		}
		shown, err := secure.Dialer{TokenFile: path}.Token()
		if err != nil || shown() != token {
			t.Errorf("%s: the client does not show the token: %v", name, err)
		}
	}
}

func TestOnlyQuotesAndCommentsAreCutFromAToken(t *testing.T) {
	for line, isToken := range map[string]bool{
		"0123456789#abcdef": true, "the token of folder 1": true, "'0123456789abcdef": true,
		token + " # of the gateways": false, `"` + token + `"`: false,
	} {
		g, err := secure.Open(secure.Port{TokenFile: tokenFile(t, line+"\n")}, quiet)
		if err != nil || g.Knows(line) != isToken {
			t.Errorf("%s: the whole line must be a token: %v (%v)", line, isToken, err)
		}
	}
}

func TestBadTokenFiles(t *testing.T) {
	const certificate = "-----BEGIN CERTIFICATE-----\nMIIBszCCAVmgAwIBAgIUX0000000000000000000000000000000000000000000\n-----END CERTIFICATE-----\n"
	for name, test := range map[string]struct{ content, says string }{
		"a comment that makes it long": {token + "\nshort # of the gateways", "line 2: a token must have at least 16 bytes and no trailing comment"},
		"UTF-16 without a mark":        {"0\x001\x002\x003\x004\x005\x006\x007\x008\x00", "line 1: the token contains a control character"},
		"a comment alone":              {"\uFEFF# none\r\n", "contains no token"},
		"a certificate":                {certificate, "this seems to be a PEM certificate or key, but must contain one token per line"},
		"a certificate behind a token": {token + "\nsubject {\n" + certificate, "this seems to be a PEM certificate or key, but must contain one token per line"},
		"a policy":                     {"tiers: {free: {concurrent: 1}}", "this seems to be a policy"},
	} {
		path := tokenFile(t, test.content)
		_, err := secure.Open(secure.Port{TokenFile: path}, quiet)
		if err == nil || !strings.Contains(err.Error(), path+": "+test.says) {
			t.Errorf("%s: %v, want %q", name, err, test.says)
		}
	}
	if _, err := (secure.Dialer{TokenFile: tokenFile(t, certificate)}).Token(); err == nil {
		t.Error("a client shows the first line of a certificate")
	}
	path := tokenFile(t, "# one\nschlüssel-der-gateways")
	if _, err := (secure.Dialer{TokenFile: path}).Token(); err == nil || !strings.Contains(err.Error(), path+": line 2: ") || strings.Contains(err.Error(), "schl") {
		t.Errorf("a token that no client can send: %v", err)
	}
}

// A port that runs does not take the lines of a certificate for tokens, when its file is replaced by one.
func TestACertificateReplacesNoTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := tokenFile(t, token)
		w := watch(t, secure.Port{TokenFile: path})
		pkitest.Write(t, path, []byte("-----BEGIN CERTIFICATE-----\n"))
		pass(5 * time.Second)
		w.reloads(t, 0, 1)
		if w.Knows("-----BEGIN CERTIFICATE-----") || !w.Knows(token) {
			t.Error("everybody may use the port, or nobody")
		}
	})
}

// Without care a byte-order mark hides the first certificate of a file.
func TestCertificatesWithByteOrderMark(t *testing.T) {
	a := pkitest.New(t, "a")
	own, theirs := a.Issue("node.test"), a.Issue("gw.test")
	marked := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return pkitest.Write(t, filepath.Join(t.TempDir(), "marked"), append([]byte("\uFEFF"), text...))
	}
	g, err := secure.Open(secure.Port{Cert: marked(own.Cert), Key: marked(own.Key), CA: marked(a.File)}, quiet)
	if err != nil {
		t.Fatal(err)
	}
	ours, err := secure.Dialer{Cert: marked(theirs.Cert), Key: marked(theirs.Key), CA: marked(a.File)}.Open(quiet)
	if err != nil {
		t.Fatal(err)
	}
	config, _ := ours.Dial()
	state, _, err := handshake(t, g, config)
	if err != nil {
		t.Fatal(err)
	}
	if err := g.Caller().Check(state, ""); err != nil {
		t.Error(err)
	}
}
