package gossip

import "fmt"

// A Mode says how a node with keys speaks with the others. So encryption is turned on and off in a running cluster by one
// rolling restart for each step. Two nodes read each other's packets and connections if their modes are in the same row or
// in neighbouring ones:
//
//	mode              the node sends  it takes
//	no keys           plain text      plain text
//	AcceptEncrypted   plain text      both
//	DialEncrypted     encrypted       both
//	RequireEncrypted  encrypted       encrypted
//
// Of two nodes that are further apart, one may read the other and not be read. A node that takes both has therefore
// joined only when a member has answered it, and goes on asking all members: see Gossip.Unread.
type Mode string

// The modes. The empty one is RequireEncrypted.
const (
	AcceptEncrypted  Mode = "accept"
	DialEncrypted    Mode = "dial"
	RequireEncrypted Mode = "require"
)

// validate returns an error if m is no known mode, or if m is set and keys, the number of gossip keys, is 0. The empty mode is
// always valid.
func (m Mode) validate(keys int) error {
	switch m {
	case "":
		return nil
	case AcceptEncrypted, DialEncrypted, RequireEncrypted:
	default:
		return fmt.Errorf("--gossip-key-mode is %q, must be accept, dial or require", string(m))
	}
	if keys == 0 {
		return fmt.Errorf("--gossip-key-mode is %s, but there is no gossip key: set --gossip-key-file, or remove --gossip-key-mode", m)
	}
	return nil
}

// TakesPlainText reports whether a node with keys and this mode also takes gossip in plain text. Nothing authenticates that.
func (m Mode) TakesPlainText() bool { return m == AcceptEncrypted || m == DialEncrypted }
