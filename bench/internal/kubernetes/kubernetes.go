// Package kubernetes installs the chart on a real cluster, and upgrades, scales, evicts, breaks and removes it under load, judged from
// outside. It uses the kubectl and helm of the PATH, and the cluster that they use. If something does not hold, the namespace stays,
// to be looked at.
//
// The same program is the load, in a pod of its own: each step starts it there through kubectl exec, and ends it by a line on its
// standard input. See load.go.
package kubernetes

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/overten/sluice/bench/internal/program"
	"github.com/overten/sluice/bench/internal/verdict"
)

// Command is the first argument of a program for which it must call Main.
const Command = "kubernetes"

// The argument after Command in the pod with the load.
const (
	loadCommand = "load"
	waitCommand = "wait" // until steps need it
)

// Main runs the test, or its part in the pod with the load. args are those after Command.
func Main(ctx context.Context, args []string) error {
	switch {
	case len(args) > 0 && args[0] == waitCommand:
		<-ctx.Done()
		return nil
	case len(args) > 0 && args[0] == loadCommand:
		return load(ctx, args[1:], os.Stdin, os.Stdout)
	}
	return test(ctx, args)
}

type options struct {
	image     string
	from      string
	loadImage string
	chart     string
	steps     program.Selection
	keys      int
	rate      int
}

func parse(args []string) (o options, err error) {
	flags := flag.NewFlagSet("kubernetes", flag.ContinueOnError)
	flags.StringVar(&o.image, "image", "sluice:devel", "the nodes' `image`, which the cluster has or can pull")
	flags.StringVar(&o.from, "from", "", "the `image` that is installed first, and upgraded to -image; default: -image, so that pods only restart")
	flags.StringVar(&o.loadImage, "load-image", "sluice-load:devel", "the `image` of this program, which make load-image writes")
	flags.StringVar(&o.chart, "chart", "deploy/chart", "`folder` of the chart")
	flags.Var(&o.steps, "steps", "`regexp` of the steps between install and uninstall; default all")
	flags.IntVar(&o.keys, "keys", 1000, "keys that are asked for")
	flags.IntVar(&o.rate, "rate", 200, "calls a second")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if o.from == "" {
		o.from = o.image
	}
	if o.keys < 1 || o.rate < 1 {
		return o, errors.New("-keys and -rate must be positive")
	}
	return o, nil
}

var errBroken = errors.New("something did not hold")

// test goes through all steps and prints the table.
func test(ctx context.Context, args []string) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	t := newTrial(o)
	results, err := t.playAll(ctx)
	verdict.WriteTable(os.Stdout, results)
	holds := err == nil
	for _, r := range results {
		holds = holds && len(r.Broken) == 0
	}
	if holds || ctx.Err() != nil {
		// Also after an interrupt, as the user no longer waits for the result.
		clean, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		_, e := t.kubectl(clean, "delete", "namespace", t.namespace, "--wait=false", "--ignore-not-found")
		return errors.Join(err, e)
	}
	fmt.Printf("\nThe namespace stays. To remove it: kubectl delete namespace %s\n", t.namespace)
	return errors.Join(err, errBroken)
}
