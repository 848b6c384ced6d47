package server

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/overten/sluice/internal/configfile/textfile"
	"github.com/overten/sluice/limiter"
)

var errSecretShort = errors.New("the secret has fewer than 16 bytes: generate one with openssl rand -hex 32")

// ReadSecret reads a cluster's secret from a file, and removes the white space around it. All other bytes are part of
// the secret, even quotes and a byte-order mark. This must never change, as nodes of different releases must read the
// same secret from the same file. It fails if the file cannot be read, or if the secret has fewer than 16 bytes.
func ReadSecret(path string) ([]byte, error) {
	b, err := textfile.Read(path, textfile.SmallFile)
	if err != nil {
		return nil, err
	}
	b = bytes.TrimSpace(b)
	if len(b) < limiter.MinSecretLen {
		return nil, fmt.Errorf("%s: %w", path, errSecretShort)
	}
	return b, nil
}
