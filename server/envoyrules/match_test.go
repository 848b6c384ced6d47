package envoyrules

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func entriesOf(text string) (entries []Entry) {
	for e := range strings.SplitSeq(text, ", ") {
		key, value, _ := strings.Cut(e, "=")
		entries = append(entries, Entry{key, value})
	}
	return entries
}

func loadShop(t *testing.T) *Config {
	t.Helper()
	text, err := os.ReadFile("testdata/shop.yaml")
	if err != nil {
		t.Fatal(err)
	}
	c, err := parseAfter(nil, []File{{"shop.yaml", text}}, false)
	if err != nil || len(c.Warnings()) != 1 { // of "nothing", which has no limit
		t.Fatal(err, c.Warnings())
	}
	return c
}

// The answers are those of envoyproxy/ratelimit f2fb157: limit, unit, and its name for the metrics.
func TestFindAnswersAsTheOriginal(t *testing.T) {
	c := loadShop(t)
	for line := range strings.SplitSeq(strings.TrimSpace(`
path=/cart/pay                 | 1 second path_/cart/pay
path=/cart/1/items             | 2 minute path_/cart/*/items
path=/cart//items              | 2 minute path_/cart/*/items
path=/cart/items               | 3 minute path_/cart/*
path=/cart/1/items/2           | 3 minute path_/cart/*
path=/cart/                    | 3 minute path_/cart/*
path=/cart                     | 4 minute path
path=                          | 4 minute path
path=/, user=a                 |
plan=free                      | 5 hour plan_free
plan=pro                       |
plan=free, user=a              | 6 day plan_free.user
plan=free, user=root           | unlimited plan_free.user_root
plan=pro, user=root            | 7 week plan.user
plan=free, user=a, path=/      |
user=a                         |
region=eu, zone=a              | 8 month region_eu.zone_a
region=eu, zone=b              |
region=es, zone=b              | 9 month region_e*.zone
file=images/1, method=GET      | 10 minute file_images/*.method_GET
file=texts/1, method=GET       |
file=images/1                  |
tenant=t1                      | 11 minute tenant_t1
model=big-1                    | 12 minute model_big-*
model=small                    |
nothing=x                      |
Path=/cart/pay                 |`), "\n") {
		asked, want, _ := strings.Cut(line, "|")
		entries := entriesOf(strings.TrimSpace(asked))
		got := ""
		if r := c.Find("shop", entries); r != nil {
			label, _ := r.Label(entries, func(value string) string { return value })
			got = fmt.Sprintf("%d %v %s", r.Limit, r.Unit, label)
			if r.Unlimited {
				got = "unlimited " + label
			}
		}
		if want = strings.TrimSpace(want); got != want {
			t.Errorf("%s: got %q, want %q", asked, got, want)
		}
	}
	if r := c.Find("other", entriesOf("path=/")); r != nil || c.Has("other") {
		t.Errorf("a domain that is not there: %v", r)
	}
}

func TestFieldsOfRules(t *testing.T) {
	c := loadShop(t)
	model, tenant, week := c.Rule("shop", "model_big-*"), c.Rule("shop", "tenant"), c.Rule("shop", "plan.user")
	if got := fmt.Sprint(model.Quota, model.Metadata, tenant.Shadow, tenant.Quota, week.Replaces); got != "true map[pool:map[name:large size:2]] true false [daily]" {
		t.Error(got)
	}
	if len(c.Domains()) != 1 || len(c.Rules()) != 13 {
		t.Errorf("%d domains, %d rules", len(c.Domains()), len(c.Rules()))
	}
}

// Values that a shared wildcard matches have one history; all others have one each, and so has each way to divide the same text.
func TestHistories(t *testing.T) {
	c := loadShop(t)
	name := func(text string) string {
		entries := entriesOf(text)
		return string(AppendHistory(nil, "shop", c.Find("shop", entries), Day, entries))
	}
	if name("file=images/1, method=GET") != name("file=images/2, method=GET") {
		t.Error("shared values count apart")
	}
	seen := make(map[string]string)
	for _, text := range []string{
		"file=images/1, method=GET", "file=images/1, method=PUT", "model=big-1", "model=big-2", "tenant=a", "tenant=b", "path=a", "path=, user=", "path=a, user=b", "path=ab, user=",
	} {
		n := name(text)
		if seen[n] != "" {
			t.Errorf("%s and %s count together", text, seen[n])
		}
		seen[n] = text
	}
	if a := entriesOf("path=a"); string(AppendHistory(nil, "shop", nil, Day, a)) == string(AppendHistory(nil, "shop", nil, Hour, a)) {
		t.Error("limits of two units count together")
	}
}

func TestLabelsHideValuesThatTheFilesLack(t *testing.T) {
	c := loadShop(t)
	hide := func(string) string { return "hidden" }
	for text, want := range map[string]string{
		"tenant=sk_live_1":               "tenant_hidden true",
		"file=images/secret, method=GET": "file_images/*.method_hidden true",
		"path=/cart/secret":              "path_/cart/* false",
		"plan=free, user=secret":         "plan_free.user false",
	} {
		entries := entriesOf(text)
		label, varies := c.Find("shop", entries).Label(entries, hide)
		if got := fmt.Sprint(label, " ", varies); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func TestTier(t *testing.T) {
	for _, c := range []struct {
		limit uint32
		unit  Unit
		want  string
	}{
		{60, Minute, "=60/1m"}, {1, Second, "=1/1s"}, {5, Week, "=5/7d"}, {4294967295, Month, "=1000000000/30d"},
		{5, Year, "=5/30d"}, {2, Second.Times(30), "=2/30s"}, {2, Hour.Times(48), "=2/2d"}, {2, Week.Times(5), "=2/30d"}, {2, Year.Times(4294967295), "=2/30d"},
	} {
		tier, err := Tier(c.limit, c.unit)
		if err != nil || tier.Name() != c.want || tier.Longest() != c.unit.Length() {
			t.Errorf("%d %v: %v %v, want %s", c.limit, c.unit, tier, err, c.want)
		}
	}
}
