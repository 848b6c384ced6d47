package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// A run holds a lease. The help has no third word for these.
func TestHelpSpeaksOfRunsAndLeases(t *testing.T) {
	t.Parallel()
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		if help := cmd.Short + cmd.Long + cmd.UsageString(); strings.Contains(strings.ToLower(help), "slot") {
			t.Errorf("the help of %s speaks of slots:\n%s", cmd.Name(), help)
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(newRoot())
}
