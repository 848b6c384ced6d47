package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// With the only argument print-commands, the program prints its commands and flags, and ends. This file is no part of the
// product: deploy/check/compatible adds it to its own build, because --help shows neither types nor deprecated flags.
func init() {
	if len(os.Args) == 2 && os.Args[1] == "print-commands" {
		printCommand(newRoot())
		os.Exit(0)
	}
}

// printCommand prints a line for c, each alias and each flag, and then does so for its subcommands. A flag's line has the
// default, because a new default changes the behaviour for users who never gave the flag.
func printCommand(c *cobra.Command) {
	path := c.CommandPath()
	fmt.Println("command", path)
	for _, alias := range c.Aliases {
		fmt.Println("command", path, "has the alias", alias)
	}
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		byDefault := f.DefValue
		if byDefault == "[]" { // how some types of flags write an empty list
			byDefault = ""
		}
		fmt.Printf("flag %s --%s: %s, by default %q\n", path, f.Name, f.Value.Type(), byDefault)
		if f.Shorthand != "" {
			fmt.Printf("flag %s -%s: short for --%s\n", path, f.Shorthand, f.Name)
		}
	})
	for _, below := range c.Commands() {
		printCommand(below)
	}
}
