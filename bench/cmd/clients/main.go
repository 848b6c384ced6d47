// Command clients measures what the Python and Node.js clients cost an application and the nodes,
// next to the usual libraries with Redis and a replica.
//
//	make bench-clients                                # in the repository's root, which installs everything
//	make bench-clients ARGS='-only "node.*" -turns 3'
//
// It exits with 1 if a target was missed. bench/README.md has the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/markdown"
	"github.com/overten/sluice/bench/internal/program"
	"github.com/overten/sluice/bench/internal/target"
)

const policy = "{tiers: {t: {windows: [{limit: 600, per: 1m}], concurrent: 100}}, default_tier: t}"

type options struct {
	only            program.Selection
	binary, clients string
	turns           int
	period, warmUp  time.Duration
}

func main() { program.Run(parse, run) }

func parse(args []string, usage io.Writer) (*options, error) {
	o := new(options)
	flags := flag.NewFlagSet("clients", flag.ContinueOnError)
	flags.SetOutput(usage)
	flags.Var(&o.only, "only", "`regexp` of the cases to run, such as 'node.*'; default all")
	flags.StringVar(&o.binary, "binary", "", "the `file` of sluice; default: built from this checkout")
	flags.StringVar(&o.clients, "clients", "", "the `folder` in which the clients and their peers are installed")
	flags.IntVar(&o.turns, "turns", 9, "how often each case is measured")
	flags.DurationVar(&o.period, "for", time.Second, "the length of one measurement")
	flags.DurationVar(&o.warmUp, "warm-up", 6*time.Second, "how long each application runs before it is measured")
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	switch {
	case o.clients == "":
		return nil, errors.New("-clients is required: make bench-clients installs them and sets it")
	case o.turns < 1 || o.period <= 0 || o.warmUp <= 0:
		return nil, errors.New("-turns, -for and -warm-up must be positive")
	case len(selected(&o.only)) == 0:
		return nil, errors.New("-only selects nothing: bench/README.md lists the cases")
	}
	return o, nil
}

func run(ctx context.Context, o *options) (err error) {
	dir, err := os.MkdirTemp("", "sluice-clients-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r := &rig{options: o, dir: dir}
	if err := r.installApps(); err != nil {
		return err
	}
	if r.nodes, err = startNodes(ctx, o.binary, dir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.nodes.CheckNoneSetAside(), r.nodes.Close()) }()
	if r.redis, err = target.Start(ctx, target.Config{Kind: "redis", Nodes: 2, Dir: dir}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.redis.Close()) }()
	var results []result
	for _, c := range selected(&o.only) {
		fmt.Fprintln(os.Stderr, "measuring", c.name)
		turns, err := r.compare(ctx, c)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		results = append(results, result{c, turns})
	}
	markdown.Heading(ctx, os.Stdout, "clients "+strings.Join(os.Args[1:], " "))
	return report(os.Stdout, results)
}

func startNodes(ctx context.Context, binary, dir string) (*fleet.Fleet, error) {
	if binary == "" {
		root, err := program.Tree(ctx)
		if err != nil {
			return nil, err
		}
		binary = filepath.Join(dir, "sluice")
		if err := program.BuildSluice(ctx, root, binary); err != nil {
			return nil, err
		}
	}
	nodes, err := fleet.New(fleet.Config{Binary: binary, Dir: dir, Nodes: 3, Policy: policy, Ready: time.Minute})
	if err != nil {
		return nil, err
	}
	if err := errors.Join(fleet.Each(nodes.Nodes, func(n *fleet.Node) error { return n.Start(ctx) }), nodes.Settle(ctx)); err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	return nodes, nil
}
