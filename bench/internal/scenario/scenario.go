// Package scenario reads the files that say what to measure.
//
// A scenario has contenders, which take turns within one run, and figures. Each turn of a contender yields measures. A
// figure is computed from the measures of one turn, and the report has its median and extremes over all turns.
package scenario

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/bench/internal/ask"
	"github.com/overten/sluice/bench/internal/surge"
	"github.com/overten/sluice/limiter"
)

// A Scenario is one file.
type Scenario struct {
	Name   string        `yaml:"-"` // of the file, without .yaml
	About  string        `yaml:"about"`
	Pairs  int           `yaml:"pairs"`   // turns of each contender
	For    time.Duration `yaml:"for"`     // length of one turn
	WarmUp time.Duration `yaml:"warm_up"` // load before a process has its first turn
	Rest   time.Duration `yaml:"rest"`    // pause after the warm-up, in which a new cluster settles
	Alone  bool          `yaml:"alone"`   // only one contender runs at a time, and is restarted for each turn

	All        Contender   `yaml:"all"` // the values of fields that a contender leaves out
	Contenders []Contender `yaml:"contenders"`
	Figures    []Figure    `yaml:"figures"`

	Surge *surge.Plan `yaml:"surge"` // measured after the contenders; nil: none
}

// A Contender is a target and its load.
type Contender struct {
	Name   string   `yaml:"name"`
	Target string   `yaml:"target"` // a kind of package target, or Table
	Nodes  int      `yaml:"nodes"`
	Joins  bool     `yaml:"joins"` // one more node joins in the middle of each turn, and leaves after it
	Cores  float64  `yaml:"cores"` // the processor time that the target gets under load; 0: no bound
	Env    []string `yaml:"env"`   // further environment variables of the target ratelimit, NAME=value
	Before bool     `yaml:"-"`     // it runs the build that today's is compared with

	// With Lookup, Sluice looks up every key, and gets Tier for the key, its organization or both. An
	// organization's count is checked before the load, so the tier's window must be at least a minute.
	Lookup       ask.Lookup `yaml:"lookup"`
	MeasureNodes bool       `yaml:"measure_nodes"` // the target gateway measures its nodes too

	Via           string        `yaml:"via"`            // a way of package ask; "none": no load
	Workers       int           `yaml:"workers"`        // calls under way in a closed loop
	Conns         int           `yaml:"conns"`          // gRPC connections that they share; the Go client has its own
	Batch         int           `yaml:"batch"`          // keys in a call
	Keys          int           `yaml:"keys"`           // from which each call picks at random
	Tier          string        `yaml:"tier"`           // of a node's policy
	Deadline      time.Duration `yaml:"deadline"`       // of each call
	ClientTimeout bool          `yaml:"client_timeout"` // the Go client's timeout ends a call, and not a context of its own
	Abusive       float64       `yaml:"abusive"`        // share of the calls that are for a few keys with a low limit
	Idle          bool          `yaml:"idle"`           // the client stays connected after the warm-up, but makes no calls
	Open          Open          `yaml:"open"`

	// The target Table has Hits hits for each key, spread evenly over the time Over, in a tier with these Windows.
	Hits    int              `yaml:"hits"`
	Over    time.Duration    `yaml:"over"`
	Windows []limiter.Window `yaml:"windows"`
}

// Open makes the turns an open loop, if Rate or Times is set. A contender's capacity is its rate in the closed loop that
// warms it up.
type Open struct {
	Rate      float64       `yaml:"rate"`      // calls a second
	Poisson   bool          `yaml:"poisson"`   // calls come at random times, and the warm-up runs at Rate too
	Times     float64       `yaml:"times"`     // calls a second, as a multiple of the capacity of Of
	Of        string        `yaml:"of"`        // a contender; "": this one
	Bound     time.Duration `yaml:"bound"`     // at most as many calls are under way as the capacity answers in this time; 0: any number
	Settle    time.Duration `yaml:"settle"`    // load before each turn, while queues fill, that does not count
	Bystander bool          `yaml:"bystander"` // a Go client asks a little beside the load
}

// Table is the target that is no server: the engine's table of keys in a process of its own.
const Table = "table"

// A Figure is one row of the report.
type Figure struct {
	What    string   `yaml:"what"`
	Measure string   `yaml:"measure"` // the name of one of Measures
	Of      string   `yaml:"of"`      // a contender
	Minus   string   `yaml:"minus"`   // a contender whose measure is subtracted; "": none
	To      string   `yaml:"to"`      // a contender by whose measure the result is divided; "": none
	Per     float64  `yaml:"per"`     // a further divisor; 0: none
	AtMost  *float64 `yaml:"at_most"`
	AtLeast *float64 `yaml:"at_least"`
	Always  bool     `yaml:"always"` // each turn must reach the aim, and not only the median
}

// A Measure is a number that a turn may yield. Name is for scenario files, Title for the report.
type Measure struct{ Name, Title string }

// Measures are all measures, in the order of the report.
var Measures = []Measure{
	{"rate", "decisions/s"},
	{"cpu", "server µs"},                // processor time of the target's processes for a decision
	{"client", "client µs"},             // the same of the load generator
	{"millicores", "server millicores"}, // CPU use of all the target's processes, in thousandths of a core
	{"p50", "p50 ms"},
	{"p99", "p99 ms"},
	{"p999", "p99.9 ms"},
	{"longest", "longest ms"},
	{"failed", "failed calls"},
	{"denied", "denied %"},
	{"gc", "collector's share"}, // of the nodes' processor time
	{"resident", "bytes/key"},
	{"reached", "denials/key/s"}, // that nodes decided for an abusive key
	{"in_time", "in time %"},     // answers of an open loop, against the capacity
	{"served", "served %"},       // this and the next six are measured only in the phases of a surge
	{"rejected", "rejected %"},
	{"timed_out", "timed out %"},
	{"overcharged", "charged without a response %"},
	{"lost", "counts lost"},
	{"late", "sent late %"},
	{"generator", "generator CPU %"},
	{"bystander", "bystander failed %"},
	{"idle", "% of a core/node"},
	{"decision", "longest decision µs"},
}

// Read returns the scenarios of the directory dir whose names are wanted, sorted by name. It returns an error if there is none.
func Read(dir string, wanted func(name string) bool) (all []Scenario, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".yaml")
		if !wanted(name) {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		s, err := Parse(name, text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		all = append(all, s)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no file *.yaml in %s has a name that matches", dir)
	}
	return all, nil
}

// Parse returns the checked scenario of a file's text, with defaults for what the text leaves out.
func Parse(name string, text []byte) (Scenario, error) {
	s := Scenario{
		Name: name, Pairs: 10, For: time.Second, WarmUp: time.Second,
		All: Contender{Target: "sluice", Nodes: 1, Via: "call", Workers: 64, Conns: 4, Batch: 1, Keys: 100_000, Tier: "enterprise", Deadline: time.Second},
	}
	var own struct{ Contenders []yaml.Node } // to decode each contender again, on top of All
	if err := errors.Join(yaml.Load(text, &s, yaml.WithKnownFields()), yaml.Load(text, &own)); err != nil {
		return s, err
	}
	for i, node := range own.Contenders {
		s.Contenders[i] = s.All
		if err := node.Decode(&s.Contenders[i]); err != nil {
			return s, err
		}
	}
	return s, s.check()
}

// check returns the first mistake in s. Targets and ways that do not exist show when a contender starts.
func (s *Scenario) check() error {
	if s.Pairs < 1 || s.For <= 0 || s.WarmUp <= 0 || len(s.Contenders) == 0 {
		return errors.New("pairs, for and warm_up must be above 0, and contenders must not be empty")
	}
	if s.Surge != nil {
		if err := s.Surge.Validate(); err != nil {
			return fmt.Errorf("surge: %w", err)
		}
	}
	known := map[string]bool{"": true}
	for _, c := range s.Contenders {
		if known[c.Name] {
			return fmt.Errorf("contender %q: each needs a name of its own", c.Name)
		}
		known[c.Name] = true
		if min(c.Nodes, c.Workers, c.Conns, c.Batch, c.Keys) < 1 || c.Deadline <= 0 {
			return fmt.Errorf("contender %q: nodes, workers, conns, batch, keys and deadline must be above 0", c.Name)
		}
		if c.Lookup != ask.NoLookup && c.Lookup != ask.KeyOnly && !c.Lookup.HasOrganization() {
			return fmt.Errorf("contender %q: lookup must be key, organization or both, not %q", c.Name, c.Lookup)
		}
		if c.Open.Poisson && (c.Open.Rate <= 0 || c.Open.Bound > 0) {
			return fmt.Errorf("contender %q: open.poisson needs open.rate, and can't be combined with open.bound", c.Name)
		}
		if s.Alone && c.Open.Of != "" {
			return fmt.Errorf("contender %q: open.of can't be combined with alone", c.Name)
		}
		if !known[c.Open.Of] {
			return fmt.Errorf("contender %q: open.of must name this contender or one above it, not %q", c.Name, c.Open.Of)
		}
	}
	for _, f := range s.Figures {
		if !slices.ContainsFunc(Measures, func(m Measure) bool { return m.Name == f.Measure }) {
			return fmt.Errorf("figure %q: there is no measure %q", f.What, f.Measure)
		}
		if f.Of == "" || !known[f.Of] || !known[f.Minus] || !known[f.To] {
			return fmt.Errorf("figure %q: of, minus and to must name contenders", f.What)
		}
	}
	return nil
}

// AgainstBefore returns a scenario in which each contender that runs Sluice's code has a twin of the other build, and that
// compares the two by the costs of a decision and by the measures of the figures of s. It has no other contenders, nor those
// with meters or organization-only keys, which the other build may not know: so it may have none.
// library says that the other build has Sluice's Go packages too, which the target Table needs.
func (s Scenario) AgainstBefore(library bool) Scenario {
	compared := map[string]bool{"rate": true, "cpu": true, "client": true}
	for _, f := range s.Figures {
		compared[f.Measure] = true
	}
	contenders := s.Contenders
	s.Contenders, s.Figures = nil, nil
	for _, c := range contenders {
		if c.Target != "sluice" && c.Target != "gateway" && (c.Target != Table || !library) || ask.HasFurtherCounts(c.Tier) {
			continue
		}
		if c.Lookup == ask.OrganizationOnly {
			continue
		}
		twin := c
		twin.Name, twin.Before = c.Name+"-before", true
		s.Contenders = append(s.Contenders, c, twin)
		for _, m := range Measures {
			if compared[m.Name] {
				s.Figures = append(s.Figures, Figure{What: c.Name + " against before: " + m.Title, Measure: m.Name, Of: c.Name, To: twin.Name})
			}
		}
	}
	return s
}
