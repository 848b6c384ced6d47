package template_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

var (
	now  = time.Date(2027, 2, 1, 0, 59, 0, 0, time.FixedZone("", 3600))
	full = template.Facts{
		Tier: "pro", RenewsOn: 17, Now: now, Usage: []byte(`{"exact":true}`),
		Windows: []template.Window{
			{Meter: "requests", Per: time.Minute, Limit: 60, Used: 20, Remaining: 40, Reset: time.Unix(100, 1)},
			{Meter: "requests", Per: 1500 * time.Millisecond, Limit: 50, Used: 1, Remaining: 49, Reset: time.Unix(90, 0)},
			{Meter: "bulk-jobs", Per: limiter.CalendarMonth, Limit: 9, Used: 12, Remaining: 0, Reset: time.Unix(900, 0)},
			{Meter: "requests", Also: "per-port", Per: 24 * time.Hour, Limit: 3, Used: 1, Remaining: 2, Reset: time.Unix(500, 0)},
			{Meter: "unlisted", Limit: 7, Used: 1, Remaining: 6, Reset: time.Unix(5, 0)},
		},
	}
)

func TestPlaceholders(t *testing.T) {
	for source, want := range map[string]string{
		"${tier} ${renews_on} ${date} ${time} ${usage}":       `pro 17 2027-01-31 23:59:00 {"exact":true}`,
		"${limit} ${used} ${remaining} ${reset}":              "9 12 0 900",
		"${requests.limit} ${requests.reset}":                 "60 101",
		"${requests.60s.used} ${requests.1500ms.used}":        "20 1",
		"${bulk-jobs.calendar_month.limit}":                   "9",
		"${also:per-port.requests.1d.limit}":                  "3",
		"${also:per-port.requests.24h.remaining}":             "2",
		"${unlisted.remaining}":                               "6",
		"$${limit} $5 $$ {limit} $$${limit} ${requests.used}": "${limit} $5 $$ {limit} $${limit} 20",

		// Without a value.
		"<${requests.1d.limit}>": "<>", "<${also:other.requests.limit}>": "<>", "<${other.limit}>": "<>",
		"<${unlisted.used}>": "<>", "<${unlisted.1m.limit}>": "<>",
	} {
		text, err := template.Parse(source)
		if got, complete := text.Render(&full); err != nil || got != want || complete == (want == "<>") {
			t.Errorf("%s gives %q, complete %v, error %v; want %q", source, got, complete, err, want)
		}
	}
}

func TestWrongPlaceholders(t *testing.T) {
	for source, want := range map[string]string{
		"${}": "write ${tier}", "${left}": "write ${tier}", "${Limit}": "write ${tier}", "${ limit}": "remove the spaces",
		"${limit": "end it with }", `"${limit", "b": 1}`: "end it with }", "${credits.left}": "must end with limit",
		"${credits.tier}": "write ${tier}", "${1m.limit}": "as in ${requests.1m.limit}", "${requests.1.5s.limit}": "1500ms",
		"${requests.month.limit}": "calendar_month", "${requests.0s.limit}": "calendar_month", "${requests.-1s.limit}": "calendar_month",
		"${also:a.limit}": "needs a tier and a meter", "${also:.requests.limit}": "needs a tier and a meter", "${.limit}": "a meter's name",
	} {
		if _, err := template.Parse(source); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", source, err, want)
		}
	}
}

func TestBodies(t *testing.T) {
	const jsonType, plain = "application/json", "text/plain; charset=utf-8"
	for _, test := range []struct{ source, given, wantType, with, without string }{
		{`{"a": ${limit}, "b": "${limit}", "c": ${tier}}`, "", jsonType, `{"a": 9, "b": "9", "c": "pro"}`, `{"a": null, "b": "", "c": null}`},
		{`["\"${tier}\\", ${tier}, ${renews_on}]`, "", jsonType, `["\"pro\\", "pro", 17]`, `["\"\\", null, null]`},
		{`{"u": ${usage}}`, "application/problem+JSON", "application/problem+JSON", `{"u": {"exact":true}}`, `{"u": null}`},
		{`[${tier}]`, "text/csv", "text/csv", `[pro]`, `[]`},
		{`{a: ${tier}}`, jsonType, jsonType, `{a: pro}`, `{a: }`},
		{`${used} of ${limit}`, "", plain, `12 of 9`, ` of `},
		{``, "", plain, ``, ``},
	} {
		body, err := template.ParseBody(test.source, test.given)
		if err != nil {
			t.Fatalf("%s: %v", test.source, err)
		}
		with, _ := body.Render(&full)
		if without, _ := body.Render(&template.Facts{}); body.Type != test.wantType || with != test.with || without != test.without {
			t.Errorf("%s has the type %s, and gives %s and %s", test.source, body.Type, with, without)
		}
	}
	for source, want := range map[string]string{
		" {a: 1}": "add type", `{"a": "${usage}"}`: "remove the quotes", `{"a": "\${limit}"}`: "remove the backslash",
	} {
		if _, err := template.ParseBody(source, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", source, err, want)
		}
	}
}

func TestReservedHeaders(t *testing.T) {
	for _, name := range []string{"Content-Length", "content_type", "Access-Control-Allow-Origin", "grpc-status", "Connection", "TE", "a b", ""} {
		if _, err := template.ParseHeader(name, "1"); err == nil {
			t.Errorf("the header %q is accepted", name)
		}
	}
	for _, value := range []string{"a\nb", "a\rb", "a\x00", "a\tb", "\x7f"} {
		if _, err := template.ParseHeader("A", value); err == nil {
			t.Errorf("the value %q is accepted", value)
		}
	}
}

// The oracle sorts the selected windows by the rule in the manual.
func TestACountDescribesTheRightWindow(t *testing.T) {
	meters, tiers := rapid.SampledFrom([]string{"requests", "credits"}), rapid.SampledFrom([]string{"", "item"})
	periods := rapid.SampledFrom([]time.Duration{time.Second, limiter.CalendarDay})
	rapid.Check(t, func(t *rapid.T) {
		var facts template.Facts
		denying := rapid.IntRange(0, 12).Draw(t, "denying")
		for i, reset := range rapid.SliceOfNDistinct(rapid.Int64Range(1, 99), 0, 6, rapid.ID).Draw(t, "resets") {
			facts.Windows = append(facts.Windows, template.Window{
				Meter: meters.Draw(t, "meter"), Also: tiers.Draw(t, "also"), Per: periods.Draw(t, "per"), Reset: time.Unix(reset, 0),
				Remaining: rapid.Uint32Range(0, 2).Draw(t, "remaining"), Shadow: rapid.Bool().Draw(t, "shadow"), Denies: i == denying,
			})
		}
		selector, selected := "", slices.Clone(facts.Windows)
		keep := func(pred func(template.Window) bool) {
			selected = slices.DeleteFunc(selected, func(w template.Window) bool { return !pred(w) })
		}
		if depth := rapid.IntRange(0, 2).Draw(t, "depth"); depth > 0 {
			also, meter, per := tiers.Draw(t, "also"), meters.Draw(t, "meter"), periods.Draw(t, "per")
			selector = strings.TrimPrefix("also:"+also+"."+meter+".", "also:.")
			keep(func(w template.Window) bool {
				return w.Also == also && w.Meter == meter && (depth == 1 || w.Per == per)
			})
			if depth == 2 {
				selector += limiter.FormatPeriod(per) + "."
			}
		}
		for _, pred := range []func(template.Window) bool{
			func(w template.Window) bool { return w.Denies }, func(w template.Window) bool { return !w.Shadow },
			func(w template.Window) bool { return w.Remaining == 0 }, func(w template.Window) bool { return w.Remaining <= 1 },
		} {
			if slices.ContainsFunc(selected, pred) {
				keep(pred)
			}
		}
		want := ""
		if len(selected) > 0 {
			want = fmt.Sprint(slices.MaxFunc(selected, func(a, b template.Window) int { return a.Reset.Compare(b.Reset) }).Reset.Unix())
		}
		text, err := template.Parse("${" + selector + "reset}")
		if got, _ := text.Render(&facts); err != nil || got != want {
			t.Fatalf("${%sreset} is %q, error %v; want %q", selector, got, err, want)
		}
	})
}

func TestLaterEntriesReplaceEarlierOnes(t *testing.T) {
	header := func(name, value string) template.Header {
		h, _ := template.ParseHeader(name, value)
		return h
	}
	body, message := template.LiteralBody("body", ""), new(template.Literal("message"))
	list := template.List{
		{Headers: []template.Header{header("A", "1"), header("B", "1")}, Status: 400, Body: body},
		{When: template.When{Errors: []contract.Code{contract.Gone, contract.Forbidden}}, Headers: []template.Header{header("a", "2")}, Message: message},
		{When: template.When{Errors: []contract.Code{contract.Forbidden}, Tiers: []string{"pro"}}, Status: 402},
	}
	for _, test := range []struct {
		facts   template.Facts
		want    template.Content
		headers string
	}{
		{template.Facts{Tier: "pro"}, template.Content{Status: 400, Body: body}, "A=1 B=1 "},
		{template.Facts{Error: contract.Forbidden}, template.Content{Status: 400, Message: message}, "B=1 a=2 "},
		{template.Facts{Error: contract.Forbidden, Tier: "pro"}, template.Content{Status: 402, Message: message}, "B=1 a=2 "},
	} {
		var headers string
		for _, h := range list.AppendHeaders(nil, &test.facts) {
			value, _ := h.Value.Render(&test.facts)
			headers += h.Name + "=" + value + " "
		}
		if got := list.Content(&test.facts); got != test.want || headers != test.headers {
			t.Errorf("%+v: %+v with the headers %s", test.facts, got, headers)
		}
	}
}

// Whatever a body is, compiling it doesn't panic, its literal text stays, and JSON stays JSON with and
// without values.
func FuzzBody(f *testing.F) {
	for _, seed := range []string{
		`{"a": ${limit}, "b": "${tier}\\", "c": [${usage}, ${date}]}`, "$${a} ${also:per-port.requests.1d.used}", `"\u00${limit}"`, "${", "$$${limit}",
	} {
		f.Add(seed)
	}
	placeholders := regexp.MustCompile(`\$\$\{|\$\{[^}]*\}`)
	f.Fuzz(func(t *testing.T, source string) {
		body, err := template.ParseBody(source, "")
		if err != nil {
			return
		}
		for _, facts := range []*template.Facts{&full, {}} {
			if got, _ := body.Append(nil, facts); body.Type == "application/json" && !json.Valid(got) {
				t.Errorf("%q gives %q, which is no JSON", source, got)
			}
		}
		want := placeholders.ReplaceAllStringFunc(source, func(match string) string {
			text, _ := template.Parse(match)
			value, _ := text.Render(&full)
			return value
		})
		text, _ := template.Parse(source)
		if got, _ := text.Render(&full); got != want {
			t.Errorf("%q gives %q, want %q", source, got, want)
		}
	})
}
