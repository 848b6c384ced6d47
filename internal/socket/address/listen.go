package address

import (
	"fmt"
	"strings"
)

// listenHints say what to do about the usual errors of a port that cannot be opened. The first whose text is in the error applies.
var listenHints = []struct{ text, hint string }{
	{"address already in use", "another program or another flag already uses this port. Stop that program, or choose another port"},
	{"cannot assign requested address", "this machine does not have this IP address. Use one of its addresses, or 0.0.0.0 for all of them"},
	{"permission denied", "ports below 1024 require privileges. Choose a higher port"},
}

// ExplainListen returns err, with which a port could not be opened, with the cause and the remedy behind it. If it knows
// nothing of the error, it returns err itself. It compares texts, as not all libraries keep the system's error. err must not
// be nil, and the result wraps it.
func ExplainListen(err error) error {
	for _, h := range listenHints {
		if strings.Contains(err.Error(), h.text) {
			return fmt.Errorf("%w: %s", err, h.hint)
		}
	}
	return err
}
