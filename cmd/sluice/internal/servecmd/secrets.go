package servecmd

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/overten/sluice/internal/configfile/textfile"
)

// probableMistake returns what a cluster's secret probably contains by mistake, such as "quotes or a comment", or "". secret is
// what server.ReadSecret returned. The caller should only warn, and use the secret as it is: all nodes must have the same bytes.
func probableMistake(secret []byte) string {
	text := textfile.Decode(secret)
	lines := slices.Collect(textfile.Lines(text))
	_, notText := textfile.Check(text)
	switch kind, _ := textfile.Kind(text); kind {
	case textfile.PEM, textfile.Policy, textfile.RateLimit, textfile.GatewayConfig:
		return kind
	}
	switch {
	case len(text) != len(secret):
		return "a byte-order mark"
	case notText != "":
		return "" // random bytes
	case bytes.ContainsAny(secret, "\r\n"):
		return "several lines"
	case len(lines) == 0 || lines[0].Value != string(secret):
		return "quotes or a comment"
	}
	return ""
}

// readGossipKeys returns the AES keys in the file at path, at least one. The file has them in base64, one on each line, and may
// have blank lines and comments. It returns an error if the file cannot be read, has no key, or has a line that is no key of 16,
// 24 or 32 bytes.
func readGossipKeys(path string) (keys [][]byte, err error) {
	text, err := textfile.Read(path, textfile.SmallFile)
	if err != nil {
		return nil, err
	}
	for line := range textfile.Lines(text) {
		key, err := base64.StdEncoding.DecodeString(line.Value)
		if err != nil {
			return nil, fmt.Errorf("%s: line %d is not base64; generate a key with: openssl rand -base64 32", path, line.Number)
		}
		if n := len(key); n != 16 && n != 24 && n != 32 {
			return nil, fmt.Errorf("%s: line %d: a gossip key must have 16, 24 or 32 bytes, but this key has %d; generate one with: openssl rand -base64 32", path, line.Number, n)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s contains no key; generate one with: openssl rand -base64 32", path)
	}
	return keys, nil
}
