package secure

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/overten/sluice/internal/configfile/textfile"
)

// MinToken is the least length of a token, in bytes.
const MinToken = 16

var errNoToken = errors.New("contains no token: generate one with openssl rand -hex 32")

// readText reads a file of certificates, keys or tokens, without a byte-order mark. Its error begins with
// the path.
func readText(path string) ([]byte, error) {
	data, err := textfile.Read(path, textfile.SmallFile)
	return textfile.Decode(data), err
}

// CheckTokens returns an error if a file seems to have something else than tokens, such as a certificate: everybody knows how that begins,
// and its first line would be a token.
func CheckTokens(text []byte) error {
	kind, _ := textfile.Kind(text)
	if bytes.Contains(textfile.Decode(text), []byte("-----BEGIN ")) { // also behind other text
		kind = textfile.PEM
	}
	switch kind {
	case textfile.PEM, textfile.Policy, textfile.RateLimit, textfile.GatewayConfig:
		return fmt.Errorf("this seems to be %s, but must contain one token per line: generate a token with openssl rand -hex 32", kind)
	}
	return nil
}

// parseTokens returns the hashes of the tokens in a file, one a line, as [textfile.Lines] reads them. It fails for a file without
// tokens or of another kind, and for a token that is shorter than MinToken or has a control character. No error quotes the file.
func parseTokens(text []byte) (tokens [][sha256.Size]byte, err error) {
	if err := CheckTokens(text); err != nil {
		return nil, err
	}
	for line := range textfile.Lines(text) {
		if err := checkToken(line); err != nil {
			return nil, err
		}
		if len(line.Value) < MinToken {
			return nil, fmt.Errorf("line %d: a token must have at least %d bytes and no trailing comment: generate one with openssl rand -hex 32", line.Number, MinToken)
		}
		tokens = append(tokens, sha256.Sum256([]byte(line.Value)))
	}
	if len(tokens) == 0 {
		return nil, errNoToken
	}
	return tokens, nil
}

// checkToken returns an error if a token has characters that no header can carry.
func checkToken(line textfile.Line) error {
	if strings.ContainsFunc(line.Value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }) {
		return fmt.Errorf("line %d: the token contains a control character: save the file as UTF-8, or generate a new token with openssl rand -hex 32", line.Number)
	}
	return nil
}

// firstToken returns the first token in a file, to be sent over gRPC. Its error begins with the path. A file without a token, or
// one that is not printable ASCII, is an error; the length is not checked.
func firstToken(path string) (string, error) {
	text, err := readText(path)
	if err != nil {
		return "", err
	}
	if err := CheckTokens(text); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	for line := range textfile.Lines(text) {
		if strings.ContainsFunc(line.Value, func(r rune) bool { return r < ' ' || r > '~' }) {
			return "", fmt.Errorf("%s: line %d: the token contains a character that gRPC cannot send: use only printable ASCII", path, line.Number)
		}
		if line.Value != "" {
			return line.Value, nil
		}
	}
	return "", fmt.Errorf("%s: %w", path, errNoToken)
}
