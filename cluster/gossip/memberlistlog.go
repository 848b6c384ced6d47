package gossip

import (
	"log/slog"
	"regexp"
	"strings"

	"github.com/overten/sluice/cluster/diagnosis"
)

// A memberlistLog reads memberlist's log, which alone tells of nodes whose messages cannot be read. Only lines and counts depend on it.
type memberlistLog struct {
	incidents *diagnosis.Log
	debug     *slog.Logger // gets all other lines
}

// notAccepted is the reason for connections that could not be accepted, as when no file descriptor is left.
const notAccepted = "not_accepted"

// Reasons if only one of two nodes encrypts.
const (
	onlyWeEncrypt   = "this node encrypts gossip, but the other node does not. " + steps
	onlyTheyEncrypt = "the other node encrypts gossip, but this node does not. " + steps
	steps           = "Move all nodes through these stages, one stage at a time: no gossip key, then --gossip-key-mode accept, dial and require"
)

// sameKeys is the remedy if both encrypt, with different keys.
const sameKeys = "give all nodes the same --gossip-key-file"

// A refusalText is a part of memberlist's log lines and errors about nodes whose messages cannot be read, with the reason.
type refusalText struct{ text, label, reason string }

// refusals only choose the words of the log and the label of a count. The first one that fits counts: a remote error is what the other node says of this one.
var refusals = []refusalText{
	{"packet failed: no installed keys could decrypt", "gossip_key", "the other node uses an unknown gossip key, or does not encrypt gossip"},
	{"remote error: no installed keys could decrypt", "gossip_key", "the other node does not have this node's gossip key: " + sameKeys},
	{"installed keys could decrypt", "gossip_key", "the other node uses an unknown gossip key: " + sameKeys},
	{"remote error: encryption is configured", "gossip_key", onlyTheyEncrypt},
	{"remote error: remote state is encrypted", "gossip_key", onlyWeEncrypt},
	{"remote state is not encrypted", "gossip_key", onlyWeEncrypt},
	{"encryption is not configured", "gossip_key", onlyTheyEncrypt},
	{"unacceptable label", "label", "the other node has a different --label"},
}

// refusalIn returns the refusalText that a line or an error of memberlist's has, nil if it has none.
func refusalIn(text string) *refusalText {
	for i, r := range refusals {
		if strings.Contains(text, r.text) {
			return &refusals[i]
		}
	}
	return nil
}

var (
	otherNode  = regexp.MustCompile(`(?:from=|failed to join )(\[[^\]]*\]|[^\s:]+):\d+|Push/Pull with (.+)-[a-z2-7]{12} failed`) // its host, or its name
	quotedText = regexp.MustCompile(`label ("(?:[^"\\]|\\.)*")`)
)

// Write takes one line of memberlist's log. It counts and reports a line about a refused node, or about a connection that could
// not be accepted, as an incident, and logs any other at debug level. It always returns len(b) and nil.
func (l memberlistLog) Write(b []byte) (int, error) {
	line := strings.TrimSpace(string(b))
	switch r := refusalIn(line); {
	case r != nil:
		host := "unknown"
		if m := otherNode.FindStringSubmatch(line); m != nil {
			host = m[1] + m[2]
		}
		attrs := []any{"host", host, "reason", r.reason}
		if m := quotedText.FindStringSubmatch(line); m != nil {
			attrs = append(attrs, "label", m[1])
		}
		l.incidents.Refuse(diagnosis.RefusedMember, r.label, host+" "+r.text, attrs...)
	case strings.Contains(line, "Error accepting TCP connection"):
		l.incidents.Refuse(diagnosis.NotAccepted, notAccepted, "", "error", line)
	default:
		l.debug.Debug("gossip: " + line)
	}
	return len(b), nil
}
