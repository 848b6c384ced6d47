// Command siege injects failures into a cluster of real nodes under load, and checks from outside
// that the documented limits hold.
//
//	go run ./cmd/siege chaos                      # nodes join, stop, die, slow down and lose each other
//	go run ./cmd/siege rehearse -from COMMIT      # upgrades, scaling, wrong answers of DNS
//	go run ./cmd/siege chaos -only 'kill|pause' -repeat 20 -seed 7
//	go run ./cmd/siege kubernetes -h              # the chart on a real cluster
//
// disturbances.go lists what can happen, each with its bounds. stage.go plays one of them, on a cluster of its own.
//
// It exits with 0 if all bounds held, and with 1 if one was broken or something could not be measured. Then it names a folder
// with the nodes' logs, and with all that was asked for the keys concerned.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/gateway"
	"github.com/overten/sluice/bench/internal/kubernetes"
	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/program"
	"github.com/overten/sluice/bench/internal/verdict"
)

// The first arguments by which this program starts itself.
const (
	isolatedCommand = "isolated" // the other arguments, in namespaces; without any it only tries whether it gets a network there
	stallsCommand   = "stalls"
	spinCommand     = "spin"
	hostileCommand  = "hostile-clients"
)

func main() {
	program.Run(func(args []string, _ io.Writer) ([]string, error) { return args, nil }, dispatch)
}

// dispatch runs the command that args begin with.
func dispatch(ctx context.Context, args []string) (err error) {
	if len(args) == 0 {
		return errUsage
	}
	switch args[0] {
	case kubernetes.Command:
		err = kubernetes.Main(ctx, args[1:])
	case isolatedCommand:
		err = playIsolated(ctx, args[1:])
	case stallsCommand:
		process.WatchStalls()
	case spinCommand:
		spin()
	case hostileCommand:
		err = beHostile(args[len(args)-1])
	default:
		err = buildAndPlay(ctx, args)
	}
	if errors.Is(err, flag.ErrHelp) {
		return nil
	}
	return err
}

var errUsage = errors.New("begin with chaos, rehearse or kubernetes; -h after that lists the flags")

// options are the arguments of chaos and rehearse.
type options struct {
	set        set
	only       program.Selection
	short      bool
	repeat     int
	window     time.Duration
	keys       int
	rate       int
	minMembers int
	seed       uint64
	binary     string
	previous   string
	from       string
	logs       string
	keep       bool
	format     program.Format
}

// parse reads the name of a set, and the flags after it. args must not be empty.
func parse(args []string, usage io.Writer) (o options, err error) {
	var ok bool
	if o.set, ok = sets[args[0]]; !ok {
		return o, errUsage
	}
	var names []string
	for _, d := range o.set.disturbances {
		names = append(names, d.name)
	}
	flags := flag.NewFlagSet(args[0], flag.ContinueOnError)
	flags.SetOutput(usage)
	flags.Var(&o.only, "only", "`regexp` of the disturbances to play, of "+strings.Join(names, ", ")+"; default all")
	flags.Var(&o.format, "o", "how to report: text or json")
	flags.BoolVar(&o.short, "short", false, "a short form for busy machines: few disturbances, once, and bounds that slowness breaks are only reported")
	flags.IntVar(&o.repeat, "repeat", 1, "how often all is played")
	flags.DurationVar(&o.window, "window", 0, "play each disturbance once, with this window; default: with "+fmt.Sprint(o.set.windows))
	flags.IntVar(&o.keys, "keys", 0, fmt.Sprintf("keys; default %d, with -short a third", o.set.keys))
	flags.IntVar(&o.rate, "rate", o.set.rate, "checks a second, of all gateways")
	flags.IntVar(&o.minMembers, "min-members", 0, "the nodes' --min-members, where a disturbance has no greater one: for those that begin with three nodes")
	flags.Uint64Var(&o.seed, "seed", 0, "of all that is random; 0: another one each time")
	flags.StringVar(&o.binary, "binary", "", "the sluice to run; default: built from this tree")
	flags.StringVar(&o.from, "from", "", "the `commit` to upgrade from")
	flags.StringVar(&o.previous, "previous", "", "the sluice to upgrade from; default: built from -from")
	flags.StringVar(&o.logs, "logs", "", "`folder` for logs; default: a new one in the system's for temporary files")
	flags.BoolVar(&o.keep, "keep", false, "keep logs also when all bounds held")
	if err := flags.Parse(args[1:]); err != nil {
		return o, err
	}
	if o.seed == 0 {
		o.seed = rand.Uint64()
	}
	if o.keys == 0 {
		o.keys = o.set.keys / byForm(o, 1, 3)
	}
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("%s is no flag: -only selects disturbances", flags.Arg(0))
	case o.repeat < 1 || o.rate < 1 || o.keys < gateway.Groups || o.window < 0:
		return o, fmt.Errorf("-repeat, -rate and -window must be positive, and -keys at least %d", gateway.Groups)
	case len(o.selected()) == 0:
		return o, errors.New("-only: no disturbance of this form has such a name")
	}
	return o, nil
}

// byForm returns full, or short if o asks for the short form.
func byForm[T any](o options, full, short T) T {
	if o.short {
		return short
	}
	return full
}

// selected returns the disturbances to play.
func (o options) selected() []disturbance {
	return slices.DeleteFunc(slices.Clone(o.set.disturbances), func(d disturbance) bool { return !o.only.Has(d.name) || o.short && !d.short })
}

// windows returns the window for each time that d is played.
func (o options) windows(d disturbance) []time.Duration {
	windows := byForm(o, o.set.windows, o.set.windows[:1])
	if o.window > 0 {
		windows = []time.Duration{o.window}
	} else if d.once {
		windows = windows[:1]
	} else if d.long {
		windows = slices.Compact(slices.Clone(windows))
	}
	return slices.Repeat(windows, o.repeat)
}

// buildAndPlay builds what is to run, as long as there is a network to fetch modules from. Then it plays: in namespaces if a
// disturbance has use for them and the machine allows it.
func buildAndPlay(ctx context.Context, args []string) (err error) {
	o, err := parse(args, os.Stderr)
	if err != nil {
		return err
	}
	temporary, err := os.MkdirTemp("", "sluice-siege-")
	if err != nil {
		return err
	}
	if o.logs == "" {
		o.logs = temporary
	}
	binaries := filepath.Join(temporary, "bin")
	defer func() {
		err = errors.Join(err, os.RemoveAll(binaries))
		_ = os.Remove(temporary) // if it has no logs
	}()
	if err := buildAll(ctx, &o, binaries); err != nil {
		return err
	}
	if !slices.ContainsFunc(o.selected(), func(d disturbance) bool { return d.network != loopback }) {
		return playAll(ctx, o, nil)
	}
	trial, err := fleet.Isolated(ctx, isolatedCommand)
	if err == nil {
		_, err = process.Output(trial)
	}
	if err != nil {
		fmt.Fprintf(o.format.Progress(), "all nodes are on loopback, as they can have no network of their own here: %v\n", err)
		return playAll(ctx, o, nil)
	}
	again, err := fleet.Isolated(ctx, slices.Concat([]string{isolatedCommand}, args, []string{"-binary", o.binary, "-previous", o.previous, "-logs", o.logs})...)
	if err != nil {
		return err
	}
	again.Stdout, again.Stderr = os.Stdout, os.Stderr
	return again.Run()
}

// playIsolated makes a network, and plays in it what args say, if there are any.
func playIsolated(ctx context.Context, args []string) error {
	network, err := fleet.NewNetwork()
	if err != nil || len(args) == 0 {
		return err
	}
	o, err := parse(args, os.Stderr)
	if err != nil {
		return err
	}
	return playAll(ctx, o, network)
}

// buildAll builds into the folder dir the binaries that o needs and does not name, and names them in o.
func buildAll(ctx context.Context, o *options, dir string) error {
	root, err := program.Tree(ctx)
	if err != nil {
		return err
	}
	if o.binary == "" {
		o.binary = filepath.Join(dir, "sluice")
		if err := program.BuildSluice(ctx, root, o.binary, buildFlags...); err != nil {
			return err
		}
	}
	if o.previous != "" || !slices.ContainsFunc(o.selected(), func(d disturbance) bool { return d.previous }) {
		return nil
	}
	if o.from == "" {
		return errors.New("an upgrade needs -from or -previous")
	}
	tree := filepath.Join(dir, "tree")
	if err := program.OldSource(ctx, root, o.from, tree); err != nil {
		return fmt.Errorf("-from: %w", err)
	}
	o.previous = filepath.Join(dir, "previous")
	return program.BuildSluice(ctx, tree, o.previous, buildFlags...)
}

// buildFlags leave out the compiler's profile, which takes a minute, and let the cache serve a tree in any folder.
var buildFlags = []string{"-pgo=off", "-trimpath", "-buildvcs=false"}

// A report is what came of all disturbances.
type report struct {
	Holds   bool             `json:"holds"`
	Seed    uint64           `json:"seed"`
	Skipped []string         `json:"skipped,omitempty"` // this machine lacks what they need
	Results []verdict.Result `json:"results"`
}

// playAll plays what o selects, and prints the report. It skips what this machine can't play. network may be nil.
func playAll(ctx context.Context, o options, network *fleet.Network) error {
	fmt.Fprintf(o.format.Progress(), "%s, %d processors, %d keys, %d calls a second, seed %d, logs in %s\n\n", runtime.Version(), runtime.NumCPU(), o.keys, o.rate, o.seed, o.logs)
	r := report{Holds: true, Seed: o.seed}
	for _, d := range o.selected() {
		if err := d.unavailable(network); err != nil {
			fmt.Fprintf(o.format.Progress(), "SKIPPED %s: %v\n", d.name, err)
			r.Skipped = append(r.Skipped, d.name)
			continue
		}
		for i, window := range o.windows(d) {
			if ctx.Err() != nil {
				break
			}
			result := newStage(o, d, i+1, window).play(ctx, network)
			r.Results, r.Holds = append(r.Results, result), r.Holds && len(result.Broken) == 0
		}
	}
	err := ctx.Err()
	if !r.Holds {
		err = fmt.Errorf("bounds were broken: see %s", o.logs)
	}
	if o.format.IsJSON() {
		return errors.Join(err, program.WriteJSON(os.Stdout, r))
	}
	verdict.WriteTable(os.Stdout, r.Results)
	if len(r.Skipped) > 0 {
		fmt.Println("skipped, because this machine lacks what they need:", strings.Join(r.Skipped, ", "))
	}
	return err
}
