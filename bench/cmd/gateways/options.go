package main

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"

	"github.com/overten/sluice/bench/internal/program"
	"github.com/overten/sluice/bench/internal/stack"
)

// options are what all commands have.
type options struct {
	root, dir   string // the checkout, and the work folder
	only        program.Selection
	binary      string // "": it is built
	files       string
	connections int
}

// flags returns the flags that set o.
func (o *options) flags(name, root, dir string, connections int) *flag.FlagSet {
	o.root, o.dir, o.files = root, dir, filepath.Join(root, "deploy", "gateways")
	flags := flag.NewFlagSet(name, flag.ContinueOnError)
	flags.Var(&o.only, "only", "`regexp` of the targets to run, such as 'nginx|sluice'; default all")
	flags.Func("binary", "the `file` of sluice; default: built from this checkout", setPath(&o.binary))
	flags.Func("files", "the `folder` with the gateways' files; default: deploy/gateways", setPath(&o.files))
	flags.IntVar(&o.connections, "connections", connections, "connections of the load generator")
	return flags
}

func (o *options) parseFlags(flags *flag.FlagSet, args []string) error {
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("%q is not a flag: -only selects targets", flags.Arg(0))
	}
	if o.connections < 1 {
		return fmt.Errorf("-connections is %d, must be positive", o.connections)
	}
	return nil
}

// setPath returns a flag's function that stores an absolute path, as targets run in other folders.
func setPath(path *string) func(string) error {
	return func(value string) (err error) {
		*path, err = filepath.Abs(value)
		return err
	}
}

// version returns what is being tested.
func (o *options) version() stack.Version {
	if o.binary == "" {
		return stack.Version{Binary: filepath.Join(binaries(o.dir), "sluice"), Files: o.files}
	}
	return stack.Version{Binary: o.binary, Files: o.files}
}

// buildSluice builds the binary of version, unless -binary names one.
func (o *options) buildSluice(ctx context.Context, flags ...string) error {
	if o.binary != "" {
		return nil
	}
	return program.BuildSluice(ctx, o.root, o.version().Binary, flags...)
}

func (o *options) stackConfig(v stack.Version, policy string) stack.Config {
	return stack.Config{
		Version: v, Dir: logs(o.dir), Programs: filepath.Join(o.root, "bin", "gateways", "current"), Policy: policy, ProbeKey: probeKey,
	}
}
