package main

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/textfile"
	"github.com/overten/sluice/limiter"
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

// readKey returns the API key that r has, without a byte-order mark and line breaks at the end. It returns an error
// if there is more than the key, such as blanks, quotes or a second line: they would count as part of the key, and so
// name another key. An empty key, and one above limiter.MaxKeyLen bytes, are errors too. readKey blocks until r ends or has given
// too much.
func readKey(r io.Reader) (string, error) {
	const most = 2*limiter.MaxKeyLen + 8 // in UTF-16, with a mark and the end of a line
	b, err := io.ReadAll(io.LimitReader(r, most))
	if err != nil {
		return "", err
	}
	key := strings.TrimRight(string(textfile.Decode(b)), "\r\n")
	if strings.TrimSpace(key) == "" || len(key) > limiter.MaxKeyLen {
		return "", fmt.Errorf("the key on standard input must have 1 to %d bytes", limiter.MaxKeyLen)
	}
	if strings.ContainsAny(key, "\r\n") {
		return "", errors.New("standard input has several lines: it must contain only the key")
	}
	if line, cause := textfile.Check([]byte(key)); cause != "" {
		return "", fmt.Errorf("the key on standard input, line %d: %s", line, cause)
	}
	for line := range textfile.Lines([]byte(key)) {
		if line.Value != key {
			return "", errors.New("the key on standard input has spaces or quotes around it, or a comment after it: pass only the key")
		}
	}
	return key, nil
}
