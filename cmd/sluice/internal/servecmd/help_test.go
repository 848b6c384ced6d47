package servecmd

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestHelpListsEachFlagInOneGroup(t *testing.T) {
	for _, cmd := range []*cobra.Command{NewServe(""), NewGateway("")} {
		_, help, _ := command(t, "", cmd.Name(), "--help")
		grouped, _, _ := strings.Cut(help, "\nOther flags:\n")
		grouped = strings.ReplaceAll(grouped, "[=true|false]", "")
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if n := strings.Count(grouped, "\n      --"+f.Name+" "); n != 1 {
				t.Errorf("%s --%s is in %d groups: list it once in help.go", cmd.Name(), f.Name, n)
			}
		})
		if before, _, _ := strings.Cut(help, "\n      --"); !strings.HasSuffix(before, "\nCommon flags:") {
			t.Errorf("the common flags don't come first:\n%s", help)
		}
	}
}
