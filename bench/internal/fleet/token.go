package fleet

import (
	"errors"
	"os"
	"path/filepath"
)

// TokenFile is the file next to a node's policy that has its [Token], if Config.Tokens is set.
const TokenFile = "lookup.token"

// Token returns the token of a node or gateway. Each has its own, so that the application that
// serves key lookups can tell them apart.
func Token(name string) string { return "token-for-key-lookups-of-" + name }

// Nodes in a Network need a token on their admin port, because the test calls it from another
// namespace. Other nodes ignore the token.
const (
	adminTokenFile = "admin.tokens"
	adminToken     = "the-token-of-a-fleet-operator"
)

func (n *Node) adminTokenFlag() string {
	return "--admin-token-file=" + filepath.Join(n.fleet.config.Dir, adminTokenFile)
}

func (n *Node) policyDir() string {
	if n.fleet.config.Tokens {
		return filepath.Join(n.fleet.config.Dir, n.Name)
	}
	return n.fleet.config.Dir
}

func (n *Node) writeOwnFiles(policy string) error {
	dir := n.policyDir()
	return errors.Join(
		os.MkdirAll(dir, 0o700),
		os.WriteFile(filepath.Join(dir, policyFile), []byte(policy), 0o600),
		os.WriteFile(filepath.Join(dir, TokenFile), []byte(Token(n.Name)+"\n"), 0o600),
	)
}
