package server

import (
	"errors"
	"fmt"
)

// Reload reads every file that the node follows, and applies it before it returns: the policy, the rules for Envoy, certificates
// and tokens. The error has the reason for each file that the node rejects, even if it has rejected the same contents before.
// The old contents of such a file stay in use, and the other files are applied.
func (n *Node) Reload() error {
	n.ReloadPolicy()
	var errs []error
	policyErr, rulesErr := n.reloader.Problems()
	if policyErr != nil {
		errs = append(errs, fmt.Errorf("the node rejected its policy file and is keeping the previous policy: %s", causes(policyErr)))
	}
	if rulesErr != nil {
		errs = append(errs, fmt.Errorf("the node rejected some or all --envoy-config rules and is keeping their previous versions: %s",
			causes(rulesErr)))
	}
	if err := n.lookups.Reload(); err != nil {
		errs = append(errs, fmt.Errorf("the node rejected the token file or CA file for key lookups and is keeping the previous version, if there is one: %w", err))
	}
	return errors.Join(append(errs, n.guards.reload())...)
}

// reload reads the certificates and tokens of all ports, and returns why any were rejected.
func (g *guards) reload() error {
	// A port's new files may conflict with the old files of another port, so only the errors of the second pass count.
	for _, guard := range g.all() {
		_ = guard.Reload()
	}
	var errs []error
	for _, guard := range g.all() {
		if err := guard.Reload(); err != nil {
			errs = append(errs, fmt.Errorf("the node rejected the new certificates or tokens and is keeping the previous ones: %s: %w", guard.Name, err))
		}
	}
	return errors.Join(errs...)
}
