package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestScenarioFilesParse(t *testing.T) {
	for _, dir := range []string{"../../scenarios", "../../profile"} {
		if _, err := Read(dir, func(string) bool { return true }); err != nil {
			t.Error(err)
		}
	}
}

func TestParseFillsIn(t *testing.T) {
	s, err := Parse("x", []byte(`
all: {workers: 7, joins: true, open: {settle: 3s}}
contenders:
  - {name: a}
  - {name: b, target: echo, workers: 9, joins: false, open: {times: 2}}
`))
	if err != nil {
		t.Fatal(err)
	}
	a, b := s.Contenders[0], s.Contenders[1]
	if a.Target != "sluice" || a.Workers != 7 || !a.Joins || a.Keys != 100_000 || a.Open != (Open{Settle: 3 * time.Second}) {
		t.Errorf("%+v", a)
	}
	if b.Target != "echo" || b.Workers != 9 || b.Joins || b.Open != (Open{Times: 2, Settle: 3 * time.Second}) {
		t.Errorf("%+v", b)
	}
}

func TestAgainstBeforeComparesBuildsOfSluiceAlone(t *testing.T) {
	s, err := Parse("x", []byte("contenders: [{name: a, batch: 7}, {name: b, target: echo}, {name: c, target: gateway}, {name: d, target: table}]"))
	if err != nil {
		t.Fatal(err)
	}
	for library, want := range map[bool][]string{false: {"a", "a-before", "c", "c-before"}, true: {"a", "a-before", "c", "c-before", "d", "d-before"}} {
		got := s.AgainstBefore(library)
		var names []string
		for _, c := range got.Contenders {
			names = append(names, c.Name)
		}
		if twin := got.Contenders[1]; !slices.Equal(names, want) || !twin.Before || twin.Batch != 7 || got.check() != nil {
			t.Errorf("%+v, %v", got.Contenders, got.check())
		}
		for _, f := range got.Figures {
			if f.To != f.Of+"-before" {
				t.Errorf("%+v", f)
			}
		}
	}
}

func TestEverydayScenariosCompareCPUUseWithBefore(t *testing.T) {
	all, err := Read("../../scenarios", func(name string) bool { return strings.HasPrefix(name, "everyday") })
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range all {
		got := s.AgainstBefore(false)
		isRatio := func(f Figure) bool { return f.Measure == "millicores" && f.To == "sluice-before" }
		if !slices.ContainsFunc(got.Figures, isRatio) || got.Rest == 0 || got.Alone != s.Alone {
			t.Errorf("%s: %+v", s.Name, got)
		}
	}
}

func TestAgainstBeforeSkipsOrganizationOnlyKeys(t *testing.T) {
	s, err := Parse("x", []byte("contenders: [{name: a, lookup: key}, {name: b, lookup: organization}, {name: c, lookup: both}]"))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, c := range s.AgainstBefore(false).Contenders {
		names = append(names, c.Name)
	}
	if want := []string{"a", "a-before", "c", "c-before"}; !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
}

func TestParseRefuses(t *testing.T) {
	const good = "contenders:\n  - {name: a}\n"
	for bad, want := range map[string]string{
		"contenders: []":                                          "contenders",
		good + "all: {worker: 1}":                                 "worker",
		good + "  - {name: b, worker: 1}":                         "worker",
		good + "  - {name: a}":                                    "name of its own",
		good + "all: {keys: 0}":                                   "above 0",
		good + "all: {lookup: team}":                              `"team"`,
		good + "all: {open: {of: c}}":                             `"c"`,
		good + "all: {open: {poisson: true}}":                     "open.rate",
		good + "all: {open: {poisson: true, rate: 1, bound: 1s}}": "open.bound",
		good + "alone: true\nall: {open: {of: a}}":                "alone",
		good + "figures: [{measure: speed}]":                      "speed",
		good + "figures: [{measure: cpu, of: a, to: c}]":          "must name contenders",
	} {
		if _, err := Parse("x", []byte(bad)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want one about %s", bad, err, want)
		}
	}
}
