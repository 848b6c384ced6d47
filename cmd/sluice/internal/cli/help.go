package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A FlagGroup is a section of a command's help.
type FlagGroup struct {
	Title string
	Flags []string // without dashes, in the order in which the help lists them
}

// Usage returns a function for [cobra.Command.SetUsageFunc]. Unlike cobra's own, it wraps the
// descriptions of flags, and lists the flags in groups. Flags without a group come last.
func Usage(groups ...FlagGroup) func(*cobra.Command) error {
	return func(cmd *cobra.Command) error {
		w := cmd.OutOrStderr()
		fmt.Fprintln(w, "Usage:")
		if cmd.Runnable() {
			fmt.Fprintf(w, "  %s\n", cmd.UseLine())
		}
		if cmd.HasAvailableSubCommands() {
			fmt.Fprintf(w, "  %s [command]\n", cmd.CommandPath())
		}
		printSection(w, "Examples", cmd.Example)
		printSection(w, "Available Commands", subcommandList(cmd))
		printFlags(w, cmd.Flags(), groups)
		if cmd.HasAvailableSubCommands() {
			fmt.Fprintf(w, "\nUse \"%s [command] --help\" for more information about a command.\n", cmd.CommandPath())
		}
		return nil
	}
}

func subcommandList(cmd *cobra.Command) string {
	var list strings.Builder
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() || sub.Name() == "help" {
			fmt.Fprintf(&list, "  %-*s %s\n", sub.NamePadding(), sub.Name(), sub.Short)
		}
	}
	return list.String()
}

func printFlags(w io.Writer, flags *pflag.FlagSet, groups []FlagGroup) {
	rest := FlagGroup{Title: "Flags"}
	if len(groups) > 0 {
		rest.Title = "Other flags"
	}
	flags.VisitAll(func(f *pflag.Flag) {
		if !slices.ContainsFunc(groups, func(g FlagGroup) bool { return slices.Contains(g.Flags, f.Name) }) {
			rest.Flags = append(rest.Flags, f.Name)
		}
	})
	for _, group := range append(slices.Clip(groups), rest) {
		var section pflag.FlagSet // the zero value doesn't sort
		for _, name := range group.Flags {
			section.AddFlag(flags.Lookup(name))
		}
		printSection(w, group.Title, section.FlagUsagesWrapped(LineWidth))
	}
}

func printSection(w io.Writer, title, text string) {
	if text != "" {
		fmt.Fprintf(w, "\n%s:\n%s\n", title, strings.TrimRight(text, "\n"))
	}
}
