// Command bench compares Sluice with other limiters and with servers that do nothing. It runs the
// scenarios of a file in turns, on this machine. It writes its report as Markdown to standard
// output, and each turn to standard error.
//
//	go run ./cmd/bench                           # all scenarios
//	go run ./cmd/bench -only '^unary$' -pairs 3  # one, and less sure
//	go run ./cmd/bench -before ~/sluice-main     # what a change gains
//	go run ./cmd/bench -surge check              # overload three nodes with one kind of call
//
// It exits with 0 whatever it measured, and with 1 if it could not measure or a node was set aside.
// bench/README.md has the method.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/markdown"
	"github.com/overten/sluice/bench/internal/program"
	"github.com/overten/sluice/bench/internal/scenario"
	"github.com/overten/sluice/bench/internal/surge"
	"github.com/overten/sluice/bench/internal/target"
)

// options are the program's flags.
type options struct {
	scenarios, peers, profiles, before string
	binary                             string
	surge                              surgeOptions
	only                               *regexp.Regexp
	pairs                              int
	period, warmUp                     time.Duration
}

func main() {
	if !runAsChild() {
		program.Run(parse, func(ctx context.Context, o options) error { return run(ctx, o, os.Stdout, os.Stderr) })
	}
}

// runAsChild reports whether this process was started by bench as a baseline, a load generator or a table. If so, it has done that job.
func runAsChild() bool {
	if len(os.Args) < 2 {
		return false
	}
	switch os.Args[1] {
	case target.ServeCommand:
		program.ExitOn(target.Serve(os.Args[2:]))
	case generateCommand:
		program.ExitOn(generate(os.Stdin, os.Stdout))
	case surge.GenerateCommand:
		program.ExitOn(surge.Generate(context.Background(), os.Stdin, os.Stdout))
	case tableCommand:
		program.ExitOn(measureTable(os.Stdin, os.Stdout))
	default:
		return false
	}
	return true
}

func parse(args []string, usage io.Writer) (o options, err error) {
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(usage)
	only := flags.String("only", "", "measure the scenarios whose names match this `regexp`")
	flags.StringVar(&o.scenarios, "scenarios", "scenarios", "`directory` of the scenario files")
	flags.IntVar(&o.pairs, "pairs", 0, "turns of each contender, in place of what scenarios say")
	flags.DurationVar(&o.period, "for", 0, "length of a turn, in place of what scenarios say")
	flags.DurationVar(&o.warmUp, "warmup", 0, "length of the load before the first turn, in place of what scenarios say")
	flags.StringVar(&o.peers, "peers", "bin", "`directory` with the programs of other limiters")
	flags.StringVar(&o.profiles, "profiles", "", "write the nodes' CPU profiles of the last turn into this `directory`")
	flags.StringVar(&o.before, "before", "", "compare only with another Sluice at this `path`: a binary, or a checkout, whose Go packages are compared too")
	flags.StringVar(&o.binary, "binary", "", "measure the sluice binary at this `path` instead of building one")
	o.surge.define(flags)
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if o.only, err = regexp.Compile(*only); err != nil {
		return o, fmt.Errorf("-only: %w", err)
	}
	if o.pairs < 0 || o.period < 0 || o.warmUp < 0 {
		return o, errors.New("-pairs, -for and -warmup must not be negative")
	}
	if o.surge.deadline < 0 || o.surge.conns < 0 || o.surge.capacity < 0 {
		return o, errors.New("-deadline, -conns and -capacity must not be negative")
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("%q is not a flag", flags.Arg(0))
	}
	o.peers, err = filepath.Abs(o.peers)
	return o, err
}

// run measures the scenarios that o selects. It writes each to report as soon as it is done, and each turn to progress.
func run(ctx context.Context, o options, report, progress io.Writer) (err error) {
	all, err := scenario.Read(o.scenarios, o.only.MatchString)
	if err != nil {
		return err
	}
	if all, err = o.surge.narrow(all); err != nil {
		return err
	}
	b := &bench{options: o, progress: progress}
	if b.dir, err = os.MkdirTemp("", "sluice-bench-"); err != nil {
		return err
	}
	defer func() { err = tidy(b.dir, err) }()
	if err := b.build(ctx); err != nil {
		return err
	}
	markdown.Heading(ctx, report, "bench "+strings.Join(os.Args[1:], " "))
	for _, s := range all {
		if err := b.reportScenario(ctx, s, report); err != nil {
			return fmt.Errorf("%s: %w", s.Name, cmp.Or(ctx.Err(), err))
		}
	}
	return nil
}

// reportScenario measures the contenders and then the surges of a scenario.
func (b *bench) reportScenario(ctx context.Context, s scenario.Scenario, report io.Writer) error {
	if b.before != "" {
		s = s.AgainstBefore(b.other.bench != b.today.bench)
	}
	s.Pairs, s.For, s.WarmUp = cmp.Or(b.pairs, s.Pairs), cmp.Or(b.period, s.For), cmp.Or(b.warmUp, s.WarmUp)
	if len(s.Contenders) > 0 {
		out, err := b.measure(ctx, s)
		if err != nil {
			return err
		}
		out.write(report)
	}
	return b.reportSurges(ctx, s, report)
}

// tidy removes dir with the servers' logs. After an error it keeps dir, and adds its path to the error.
func tidy(dir string, err error) error {
	if err != nil && !errors.Is(err, context.Canceled) {
		return fmt.Errorf("%w (what the servers wrote is kept in %s)", err, dir)
	}
	return errors.Join(err, os.RemoveAll(dir))
}
