//go:build promtool

package deploy_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"
)

// An alertScenario is one test of a file in alerts/testdata.
type alertScenario struct {
	Name     string
	Interval string
	Series   []inputSeries `yaml:"input_series"`
	Checks   []struct {
		At     string `yaml:"eval_time"`
		Alert  string `yaml:"alertname"`
		Firing []struct {
			Labels map[string]string `yaml:"exp_labels"`
		} `yaml:"exp_alerts"`
	} `yaml:"alert_rule_test"`
}

type inputSeries struct{ Series, Values string }

// scrapeOffset separates scrapes from evaluations. If both happened at the same instant, which they
// never do in production, a range would have one more sample.
const scrapeOffset = 5 * time.Second

// The scenarios are written for one scrape interval, and give exact times. This test replays them at
// the chart's interval and at Prometheus's default. Each alert must fire within three scrapes of its
// time, and an alert that a scenario only expects to be quiet must never fire.
func TestAlertsAtEachScrapeInterval(t *testing.T) {
	rules, err := filepath.Abs("alerts/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var scenarios []alertScenario
	for _, file := range []string{"alerts/testdata/firing.yaml", "alerts/testdata/healthy.yaml"} {
		var parsed struct{ Tests []alertScenario }
		if err := yaml.Unmarshal(read(t, file), &parsed); err != nil {
			t.Fatal(err)
		}
		scenarios = append(scenarios, parsed.Tests...)
	}
	for _, interval := range []time.Duration{15 * time.Second, time.Minute} {
		t.Run(interval.String(), func(t *testing.T) {
			var tests []map[string]any
			for _, s := range scenarios {
				tests = append(tests, map[string]any{
					"name": s.Name, "interval": scrapeOffset.String(),
					"input_series": s.scrapedEvery(t, interval), "promql_expr_test": s.expectations(t, interval),
				})
			}
			text, err := yaml.Marshal(map[string]any{
				"rule_files": []string{rules}, "evaluation_interval": seconds(interval), "tests": tests,
			})
			if err != nil {
				t.Fatal(err)
			}
			file := filepath.Join(t.TempDir(), "test.yaml")
			if err := os.WriteFile(file, text, 0o600); err != nil {
				t.Fatal(err)
			}
			promtool(t, "test", "rules", file)
		})
	}
}

func seconds(d time.Duration) string { return fmt.Sprintf("%ds", d/time.Second) }

func duration(t *testing.T, text string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// scrapedEvery returns the series as a Prometheus with this interval sees them, in steps of scrapeOffset.
func (s alertScenario) scrapedEvery(t *testing.T, interval time.Duration) (all []inputSeries) {
	t.Helper()
	step, gap := duration(t, s.Interval), fmt.Sprintf("_x%d", interval/scrapeOffset-1)
	for _, series := range s.Series {
		values, scraped := expand(series.Values), []string{"_"}
		for at := time.Duration(0); int(at/step) < len(values); at += interval {
			scraped = append(scraped, values[at/step], gap)
		}
		if values[len(values)-1] == "stale" {
			scraped = append(scraped, "stale")
		}
		all = append(all, inputSeries{series.Series, strings.Join(scraped, " ")})
	}
	return all
}

var repetition = regexp.MustCompile(`^(_|[\d.]+(?:e[+-]?\d+)?)(?:\+(.+))?x(\d+)$`)

// expand writes out promtool's notation, in which 1+2x3 stands for 1 3 5 7, and _x2 for two gaps.
func expand(notation string) (values []string) {
	for term := range strings.FieldsSeq(notation) {
		m := repetition.FindStringSubmatch(term)
		if m == nil {
			values = append(values, term)
			continue
		}
		times, _ := strconv.Atoi(m[3])
		if m[1] == "_" {
			values = append(values, slices.Repeat([]string{"_"}, times)...)
			continue
		}
		first, _ := strconv.ParseFloat(m[1], 64)
		increment, _ := strconv.ParseFloat(m[2], 64)
		for i := range times + 1 {
			values = append(values, strconv.FormatFloat(first+float64(i)*increment, 'f', -1, 64))
		}
	}
	return values
}

// expectations returns promtool's tests of which alerts fire.
func (s alertScenario) expectations(t *testing.T, interval time.Duration) (tests []map[string]any) {
	t.Helper()
	expect := func(fires bool, matchers []string, until, span time.Duration) {
		samples := []map[string]any{}
		if fires {
			samples = append(samples, map[string]any{"labels": "{}", "value": 1})
		}
		selector := `ALERTS{alertstate="firing",` + strings.Join(matchers, ",") + "}"
		expr := fmt.Sprintf("max(max_over_time(%s[%s]))", selector, seconds(span))
		tests = append(tests, map[string]any{"expr": expr, "eval_time": seconds(until), "exp_samples": samples})
	}
	quietUntil, fires := map[string]time.Duration{}, map[string]bool{}
	for _, check := range s.Checks {
		at := duration(t, check.At)
		quietUntil[check.Alert] = max(quietUntil[check.Alert], at)
		for _, alert := range check.Firing {
			fires[check.Alert] = true
			matchers := []string{fmt.Sprintf("alertname=%q", check.Alert)}
			for name, value := range alert.Labels {
				matchers = append(matchers, fmt.Sprintf("%s=%q", name, value))
			}
			expect(true, matchers, at+3*interval, 3*interval)
		}
	}
	for _, alert := range slices.Sorted(maps.Keys(quietUntil)) {
		if !fires[alert] {
			expect(false, []string{fmt.Sprintf("alertname=%q", alert)}, quietUntil[alert], quietUntil[alert])
		}
	}
	return tests
}
