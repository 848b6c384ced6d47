package gossip

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/internal/throttle"
)

const (
	journalLines = 256         // lines that wait to be written; further ones are dropped
	onceEvery    = time.Minute // between two equal warnings about one node
)

// A journal writes log lines in a goroutine of its own, as memberlist mostly holds its lock when they occur, and a
// log may be a slow pipe. It also converts memberlist's own log lines to slog.
type journal struct {
	log    *slog.Logger
	lines  chan line
	done   chan struct{}
	warned throttle.Set

	mu     sync.Mutex        // guards counts
	counts map[string]uint64 // refused nodes by reason
}

type line struct {
	level slog.Level
	msg   string
	args  []any
}

func newJournal(log *slog.Logger) *journal {
	return &journal{
		log:    log,
		lines:  make(chan line, journalLines),
		done:   make(chan struct{}),
		counts: map[string]uint64{notAccepted: 0},
	}
}

// run writes lines until close is called, then those that still wait, and returns.
func (j *journal) run() {
	for {
		select {
		case l := <-j.lines:
			j.write(l)
		case <-j.done:
			for {
				select {
				case l := <-j.lines:
					j.write(l)
				default:
					return
				}
			}
		}
	}
}

func (j *journal) close() { close(j.done) }

func (j *journal) write(l line) {
	j.log.Log(context.Background(), l.level, "gossip: "+l.msg, l.args...)
}

func (j *journal) add(level slog.Level, msg string, args ...any) {
	if !j.log.Enabled(context.Background(), level) {
		return
	}
	select {
	case j.lines <- line{level, msg, args}:
	default:
	}
}

func (j *journal) debug(msg string, args ...any) { j.add(slog.LevelDebug, msg, args...) }

// warn logs a warning, at most once a minute for each key; without a key always. It does not block.
func (j *journal) warn(key, msg string, args ...any) {
	if key == "" || j.warned.Count(key, "", time.Now(), onceEvery) > 0 {
		j.add(slog.LevelWarn, msg, args...)
	}
}

// refused counts a refused node by reason, and logs it at most once a minute for each key. reason is one of a few constant
// labels.
func (j *journal) refused(reason, key string, args ...any) {
	j.count(reason)
	j.warn("refused "+key, "a node was refused and is no member", append(args, "cause", reason)...)
}

func (j *journal) count(reason string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.counts[reason]++
}

// refusals returns how many nodes were refused, by reason.
func (j *journal) refusals() map[string]uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return maps.Clone(j.counts)
}

// notAccepted is the reason for connections that could not be accepted, as when no file descriptor is left. Its count exists
// from the start, so that an alert sees it grow.
const notAccepted = "not_accepted"

// Reasons if only one of two nodes encrypts.
const (
	onlyWeEncrypt   = "it does not encrypt its gossip, we do: " + steps
	onlyTheyEncrypt = "it encrypts its gossip, we do not: " + steps
	steps           = "let nodes be at most one step apart: no key, --gossip-key-mode accept, dial, require"
)

// sameKeys is the remedy if both encrypt, with different keys.
const sameKeys = "give all nodes the same --gossip-key-file"

// A refusalText is a part of memberlist's log lines and errors about nodes whose messages cannot be read, with the reason.
type refusalText struct{ text, label, reason string }

// refusals only choose the words of the log and the label of a count. The first one that fits counts: a remote error is what the other node says of this one.
var refusals = []refusalText{
	{"packet failed: no installed keys could decrypt", "gossip_key", "its gossip key is none of ours, or it does not encrypt"},
	{"remote error: no installed keys could decrypt", "gossip_key", "it does not have our gossip key: " + sameKeys},
	{"installed keys could decrypt", "gossip_key", "its gossip key is none of ours: " + sameKeys},
	{"remote error: encryption is configured", "gossip_key", onlyTheyEncrypt},
	{"remote error: remote state is encrypted", "gossip_key", onlyWeEncrypt},
	{"remote state is not encrypted", "gossip_key", onlyWeEncrypt},
	{"encryption is not configured", "gossip_key", onlyTheyEncrypt},
	{"unacceptable label", "label", "its cluster label differs from ours"},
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

// Write takes a line of memberlist's log. Lines other than refusals and failed connections are logged at debug level.
func (j *journal) Write(b []byte) (int, error) {
	if r := refusalIn(string(b)); r != nil {
		host := "unknown"
		if m := otherNode.FindSubmatch(b); m != nil {
			host = string(m[1]) + string(m[2])
		}
		args := []any{"host", host, "reason", r.reason}
		if m := quotedText.FindSubmatch(b); m != nil {
			args = append(args, "label", string(m[1]))
		}
		j.refused(r.label, host+" "+r.text, args...)
		return len(b), nil
	}
	if bytes.Contains(b, []byte("Error accepting TCP connection")) {
		j.count(notAccepted)
		j.warn("accept", "other nodes get no connection: if files are too many, raise the process's limit of open files", "error", string(bytes.TrimSpace(b)))
		return len(b), nil
	}
	if j.log.Enabled(context.Background(), slog.LevelDebug) {
		j.debug(string(bytes.TrimSpace(b)))
	}
	return len(b), nil
}
