package policy

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

const oneTier = "tiers: {free: {windows: [{limit: 1}]}}\n"

// tierWith returns a file whose only tier has that body, from line 2 on.
func tierWith(body string) string { return "tiers:\n  free: " + body + "\n" }

// keysWith returns a file with that directory, from line 2 on.
func keysWith(keys string) string { return oneTier + "keys:\n" + keys + "\n" }

const zeroLimit = "must be at least 1: remove this window from a tier that has others. " +
	"For no limit at all, write unlimited in the place of the whole list, or none for a meter that isn't sold"

func TestProblems(t *testing.T) {
	a, b := HashKey("a"), HashKey("b")
	for _, c := range []struct{ name, file, want string }{
		// The file.
		{"empty", "", "line 1: the file is empty"},
		{"comments only", "# nothing\n\n", "line 1: the file is empty"},
		{"empty document", "---\n", "line 1: the file is empty"},
		{"a list", "- tiers\n", "line 1: must be a mapping, is a list"},
		{"a text", "\n\ntiers\n", "line 3: must be a mapping, is text"},
		{"second document", oneTier + "---\n" + oneTier, "line 2: a second YAML document starts here, but a policy file must have only one"},
		{"second document broken", oneTier + "---\na: [\n", "line 4: not YAML: did not find expected node content"},
		{"list not closed", "tiers: [1,\n2\n", "line 3: not YAML: did not find expected ',' or ']' (while parsing a flow sequence, from line 1)"},
		{"not YAML", "tiers:\n  free: {windows: [}\n", "line 2: not YAML: did not find expected node content"},
		{"tab", "tiers:\n\tfree: 1\n", "line 2: not YAML: found character that cannot start any token; the line is indented with a tab: use spaces"},
		{"a no-break space", "tiers:\u00a0{}\n", "line 1: must be a mapping, is text"},
		{"a no-break space above", "tiers:\n  free:\u00a0\n    windows: []\n", "line 3: not YAML: mapping values are not allowed in this context; line 2 contains a non-breaking space: replace it with a normal space"},
		{"Markdown", "```yaml\n" + oneTier + "```\n", "line 1: not YAML: found character that cannot start any token; this line is Markdown: remove it"},
		{"not UTF-8", oneTier + "default_tier: \xff\n", "line 2: not UTF-8 text: save the file as UTF-8"},
		{"UTF-16 without a mark", "t\x00:\x00", "line 1: the character U+0000 is not allowed in a text file: save the file as UTF-8"},
		{"control character", "#\n#\x00\n", "line 2: the character U+0000 is not allowed in a text file: save the file as UTF-8"},
		{"too deep", strings.Repeat("a: [\n", 20), "line 17: not YAML: exceeded max depth of 16"},
		{"alias without anchor", "tiers: *x\n", "line 1: not YAML: an alias (*name) needs an anchor (&name) earlier in the file; a value that begins with * needs quotes"},
		{"for Envoy", "# limits\ndomain: shop\ndescriptors: []\n", "line 2: this seems to be an envoyproxy/ratelimit configuration (for --envoy-config). A policy file must have a tiers field"},
		{"for nginx", "# limits\nhttp {\n  server {\n", "line 2: this seems to be an nginx or Caddy configuration. A policy file must have a tiers field"},

		// Fields.
		{"unknown field", oneTier + "default: free\n", "line 2: default: unknown field; the fields here are tiers, default_tier, keys, require_known_keys, call_limits, organizations, envoy, key_lookup, count_organizations"},
		{"field spelled otherwise", oneTier + "defaultTier: free\n", "line 2: unknown field: write default_tier"},
		{"field of a key in capitals", keysWith("- {SHA256: " + a + "}"), "line 3: keys[0]: unknown field: write sha256\nline 3: keys[0].sha256: is required"},
		{"no blank behind a colon", keysWith("- {sha256: " + a + ", tier:free}"), "line 3: keys[0]: unknown field: add a space after tier:"},
		{"no-break space", tierWith("{windows: [{limit: 1}],\u00a0concurrent: 1}"), "line 2: tiers.free: unknown field: the line contains a non-breaking space, so replace it with a normal space"},
		{"limit with a comma", tierWith("{windows: [{limit: 1,000}]}"), `line 2: tiers.free.windows[0].limit: is cut off, because a comma ends a value inside braces: write 1000 or "1,000"`},

		{"unknown field of a tier", tierWith("\n    burst: 3\n    windows: [{limit: 1}]"), "line 3: tiers.free.burst: unknown field; the fields here are windows, concurrent, max_body, shadow, meters, any_key, time_zone"},
		{"unknown field of a window", tierWith("{windows: [{limit: 1}, {limit: 2, every: 1m}]}"), "line 2: tiers.free.windows[1].every: unknown field; the fields here are limit, per, burst, fixed"},
		{"unknown field of a key", keysWith("- {sha256: " + a + ", plan: pro}"), "line 3: keys[0]: unknown field; the fields here are sha256, tier, status, windows, concurrent, organization, name, meters, renews_on, time_zone"},
		{"field that is a list", oneTier + "? [tiers]\n: 1\n", "line 2: unknown field; the fields here are tiers, default_tier, keys, require_known_keys, call_limits, organizations, envoy, key_lookup, count_organizations"},
		{"anchor in an unknown field", "base: &x {limit: 1}\ntiers: {free: {windows: [*x]}}\n", "line 1: base: unknown field: if it only defines anchors, begin its name with x-"},
		{"field twice", oneTier + "default_tier: free\ndefault_tier: free\n", "line 3: default_tier: is given twice, first on line 2"},
		{"tier twice", tierWith("{windows: [{limit: 1}]}\n  pro: {windows: [{limit: 1}]}\n  'free': {windows: [{limit: 2}]}"), "line 4: tiers.free: is given twice, first on line 2"},
		{"key twice", keysWith("- {sha256: " + a + "}\n- {sha256: " + b + "}\n- sha256: " + strings.ToUpper(a)), "line 5: keys[2].sha256: is given twice, first on line 3"},

		// Tiers.
		{"no tiers", "default_tier: free\n", "line 1: tiers: is required"},
		{"no tiers is one problem", "keys: [{sha256: " + a + "}, {sha256: " + b + ", tier: pro}]\n", "line 1: tiers: is required"},
		{"tiers empty", "tiers:\n", "line 1: tiers: must be a mapping, is empty"},
		{"tiers a list", "tiers: [free]\n", "line 1: tiers: must be a mapping, is a list"},
		{"zero tiers", "tiers: {}\n", "line 1: tiers: must have 1 to 1000 tiers, has 0"},
		{"tier empty", tierWith(""), "line 2: tiers.free: must be a mapping, is empty"},
		{"tier a number", tierWith("10"), "line 2: tiers.free: must be a mapping, is a number"},
		{"tier named by a number", "tiers: {1: {windows: [{limit: 1}]}}\n", "line 1: tiers[0]: YAML reads this tier name as a number, a date, true, false or null: put it in quotes"},
		{"tier named null", "tiers: {null: {windows: [{limit: 1}]}}\n", "line 1: tiers[0]: YAML reads this tier name as a number, a date, true, false or null: put it in quotes"},
		{"tier with a blank name", "tiers: {a b: {windows: [{limit: 1}]}}\n", "line 1: tiers[0]: a tier's name must be text of 1 to 64 letters, digits, _ and -"},
		{"tier with a long name", "tiers: {" + strings.Repeat("a", 65) + ": {windows: [{limit: 1}]}}\n", "line 1: tiers[0]: a tier's name must be text of 1 to 64 letters, digits, _ and -"},
		{"default tier in capitals", oneTier + "default_tier: FREE\n", "line 2: default_tier: must be the name of a tier that is defined under tiers: write free"},
		{"default tier with a period", oneTier + "default_tier: free.\n", "line 2: default_tier: must be the name of a tier that is defined under tiers: write free"},
		{"default tier in full width", oneTier + "default_tier: ｆｒｅｅ\n", "line 2: default_tier: must be the name of a tier that is defined under tiers: write free"},
		{"default tier unknown", oneTier + "default_tier: pro\n", "line 2: default_tier: must be the name of a tier that is defined under tiers"},
		{"default tier empty", oneTier + "default_tier:\n", "line 2: default_tier: must be text, is empty"},
		{"a default tier with a problem is one problem", tierWith("{windows: []}") + "default_tier: free\nkeys: [{sha256: " + a + ", tier: free}]\n", "line 2: tiers.free.windows: is an empty list: write 1 to 4 windows, or unlimited"},

		// Windows.
		{"windows none", tierWith("{windows: none}"), "line 2: tiers.free.windows: none could mean no limit or no requests: write unlimited for no limit, or give the keys status: suspended to block them"},
		{"zero windows", tierWith("{windows: []}"), "line 2: tiers.free.windows: is an empty list: write 1 to 4 windows, or unlimited"},
		{"five windows", tierWith("{windows: [{limit: 1}, {limit: 1}, {limit: 1}, {limit: 1}, {limit: 1}]}"), "line 2: tiers.free.windows: must have 1 to 4 windows, has 5"},
		{"windows a mapping", tierWith("{windows: {limit: 1}}"), "line 2: tiers.free.windows: must be a list such as [{limit: 10, per: 1m}], or unlimited, is a mapping"},
		{"window a number", tierWith("{windows: [10]}"), "line 2: tiers.free.windows[0]: must be a mapping, is a number"},
		{"no limit", tierWith("\n    windows:\n      - per: 1m"), "line 4: tiers.free.windows[0].limit: is required"},
		{"limit negative", tierWith("\n    windows:\n      - limit: -3"), "line 4: tiers.free.windows[0].limit: must be from 1 to 1000000000, is -3"},
		{"limit zero", tierWith("{windows: [{limit: 0}]}"), "line 2: tiers.free.windows[0].limit: " + zeroLimit},
		{"limit too large", tierWith("{windows: [{limit: 1000000001}]}"), "line 2: tiers.free.windows[0].limit: must be from 1 to 1000000000, is 1000000001"},
		{"limit of 32 bits and more", tierWith("{windows: [{limit: 4294967297}]}"), "line 2: tiers.free.windows[0].limit: must be from 1 to 1000000000, is 4294967297"},
		{"limit of 64 bits and more", tierWith("{windows: [{limit: 99999999999999999999}]}"), "line 2: tiers.free.windows[0].limit: is out of range: must be from 1 to 1000000000"},
		{"limit a fraction", tierWith("{windows: [{limit: 1.5}]}"), "line 2: tiers.free.windows[0].limit: must be a whole number from 1 to 1000000000"},
		{"limit octal", tierWith("{windows: [{limit: 010}]}"), "line 2: tiers.free.windows[0].limit: has a leading zero, which some YAML tools read as an octal number: write 10"},
		{"limit hexadecimal", tierWith("{windows: [{limit: 0x10}]}"), "line 2: tiers.free.windows[0].limit: must be a whole number from 1 to 1000000000"},
		{"limit tagged", tierWith("{windows: [{limit: !!int many}]}"), "line 2: tiers.free.windows[0].limit: must be a whole number from 1 to 1000000000"},
		{"per without unit", tierWith("{windows: [{limit: 1, per: 60}]}"), "line 2: tiers.free.windows[0].per: must be a duration with a unit, such as 60ms, 60s or 60m"},
		{"per empty", tierWith("{windows: [{limit: 1, per: }]}"), "line 2: tiers.free.windows[0].per: must be a duration with a unit, such as 1m, 500ms or 1d"},
		{"per too short", tierWith("{windows: [{limit: 1, per: 9ms}]}"), "line 2: tiers.free.windows[0].per: must be from 10ms to 30d, is 9ms"},
		{"per negative", tierWith("{windows: [{limit: 1, per: -1m}]}"), "line 2: tiers.free.windows[0].per: must be from 10ms to 30d, is -1m"},
		{"per too long", tierWith("{windows: [{limit: 1, per: 32d}]}"), "line 2: tiers.free.windows[0].per: must be from 10ms to 30d, is 32d"},
		{"per not whole milliseconds", tierWith("{windows: [{limit: 1, per: 10.5ms}]}"), "line 2: tiers.free.windows[0].per: must be a whole number of milliseconds, is 10.5ms"},
		{"concurrent negative", tierWith("{windows: [{limit: 1}], concurrent: -1}"), "line 2: tiers.free.concurrent: must be from 0 to 100000, is -1"},
		{"concurrent too large", tierWith("{windows: [{limit: 1}], concurrent: 100001}"), "line 2: tiers.free.concurrent: must be from 0 to 100000, is 100001"},
		{"concurrent empty", tierWith("{windows: [{limit: 1}], concurrent: }"), "line 2: tiers.free.concurrent: must be a whole number, unlimited or none, is empty"},
		{"max_body zero", tierWith("{windows: [{limit: 1}], max_body: 0}"), "line 2: tiers.free.max_body: must be a size of at least one byte, such as 10MiB, 500kB or 1048576"},
		{"max_body with another unit", tierWith("{windows: [{limit: 1}], max_body: 10M}"), "line 2: tiers.free.max_body: is ambiguous: write 10MB for powers of 1000, or 10MiB for powers of 1024"},
		{"max_body a list", tierWith("{windows: [{limit: 1}], max_body: []}"), "line 2: tiers.free.max_body: must be a size of at least one byte, such as 10MiB, 500kB or 1048576"},

		// The directory.
		{"keys empty", oneTier + "keys:\n", "line 2: keys: must be a list, is empty"},
		{"keys a mapping", oneTier + "keys: {" + a + ": free}\n", "line 2: keys: must be a list, is a mapping"},
		{"key a text", keysWith("- " + a), "line 3: keys[0]: must be a mapping, is text"},
		{"key without hash", keysWith("- {tier: free}"), "line 3: keys[0].sha256: is required"},
		{"hash too short", keysWith("- {sha256: " + a[1:] + "}"), "line 3: keys[0].sha256: must be 64 hex digits: the SHA-256 of the key, never the key itself"},
		{"hash not hex", keysWith("- {sha256: " + a[1:] + "g}"), "line 3: keys[0].sha256: must be 64 hex digits: the SHA-256 of the key, never the key itself"},
		{"hash a list", keysWith("- {sha256: [" + a + "]}"), "line 3: keys[0].sha256: must be 64 hex digits: the SHA-256 of the key, never the key itself"},
		{"tier of a key unknown", keysWith("- {sha256: " + a + "}\n-\n  sha256: " + b + "\n  tier: pro"), "line 6: keys[1].tier: must be the name of a tier that is defined under tiers"},
		{"tier of a key a number", keysWith("- {sha256: " + a + ", tier: 1}"), "line 3: keys[0].tier: must be text, is a number"},
		{"tier of a key absent without default", "tiers: {a: {windows: [{limit: 1}]}, b: {windows: [{limit: 1}]}}\nkeys: [{sha256: " + a + "}]\n", "line 2: keys[0].tier: is required, because the key has no organization and the policy has no default tier"},
		{"status unknown", keysWith("- {sha256: " + a + ", status: unknown}"), "line 3: keys[0].status: must be active, suspended or revoked"},
		{"status of another type", keysWith("- {sha256: " + a + ", status: true}"), "line 3: keys[0].status: must be text, is true or false"},
		{"require_known_keys a text", oneTier + "require_known_keys: yes\n", "line 2: require_known_keys: must be true or false, is text"},
		{"require_known_keys a date", oneTier + "require_known_keys: 2024-01-02\n", "line 2: require_known_keys: must be true or false, is a date"},
		{"require_known_keys tagged", oneTier + "require_known_keys: !own x\n", "line 2: require_known_keys: must be true or false, is of another type"},

		// What calls may bring.
		{"call_limits empty", oneTier + "call_limits:\n", "line 2: call_limits: must be a mapping, is empty"},
		{"call_limits a list", oneTier + "call_limits: [{limit: 1}]\n", "line 2: call_limits: must be a mapping, is a list"},
		{"call_limits with windows", oneTier + "call_limits: {windows: []}\n", "line 2: call_limits.windows: unknown field; the fields here are limit, per, concurrent, meters"},
		{"call_limits out of range", oneTier + "call_limits:\n  limit: 0\n  per: 32d\n  concurrent: 100001\n",
			"line 3: call_limits.limit: must be from 1 to 1000000000, is 0\n" +
				"line 4: call_limits.per: must be from 10ms to 30d, is 32d\n" +
				"line 5: call_limits.concurrent: must be from 0 to 100000, is 100001"},

		{"all at once, in the order of lines", "require_known_keys: 1\ntiers:\n  free: {windows: [{limit: 0}], burst: 1}\ndefault_tier: pro\n",
			"line 1: require_known_keys: must be true or false, is a number\n" +
				"line 3: tiers.free.burst: unknown field; the fields here are windows, concurrent, max_body, shadow, meters, any_key, time_zone\n" +
				"line 3: tiers.free.windows[0].limit: " + zeroLimit + "\n" +
				"line 4: default_tier: must be the name of a tier that is defined under tiers"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, err := Parse([]byte(c.file))
			if err == nil || p != nil {
				t.Fatalf("Parse = %v, %v; want an error", p, err)
			}
			if err.Error() != c.want {
				t.Errorf("got  %s\nwant %s\nfile:\n%s", err, c.want, c.file)
			}
		})
	}
}

// Whoever writes a raw key into the file, wherever it is, does not find it in
// the error, and so not in a log.
func TestErrorsHoldNoRawKey(t *testing.T) {
	sample := `
tiers:
  free: {windows: [{limit: 10, per: 1m}], concurrent: 2, max_body: 10MiB}
default_tier: free
keys:
  - {sha256: ` + HashKey("a") + `, tier: free, status: active}
require_known_keys: false
`
	raws := []string{"sk_live_demo_free", "sk-abcdef", "SK_LIVE_9f8e7d6c5b4a", "9f8e7d6c5b4a3f2e1d0c", "4929123412341234", "AbCdEfGhIjKlMnOp", "sk_live_a b"}
	places := scalars(t, sample)
	if len(places) != 22 {
		t.Fatalf("the sample has %d names and values, want 22", len(places))
	}
	for _, raw := range raws {
		files := map[string]string{
			"anchor": "tiers: &" + raw + " 1\n", "alias": "tiers: *" + raw + "\n", "tag": "tiers: !" + raw + " 1\n",
			"alone": raw, "list": "- " + raw, "broken": "keys: [" + raw + "\nx: }", "quote": "keys: '" + raw,
			"directive": "%" + raw + " 1\n---\n", "tag handle": "a: !" + raw + "!x 1\n", "escape": "a: \"\\" + raw + "\"\n",
			"key list": keysWith("- " + raw + ": free"), "key map": keysWith("  " + raw + ": free"),
			"tier map": "tiers: {" + raw + ": pro}\n", "tier": "tiers:\n  " + raw + ": {windows: []}\n",
		}
		for _, n := range places {
			before, rest := cut(sample, n)
			files["for "+n.Value] = before + raw + rest[len(n.Value):]
			files["for the whole of "+n.Value] = before + raw
			files["before "+n.Value] = before + raw + " " + rest
			files["quoted for "+n.Value] = before + "'" + raw + "'" + rest[len(n.Value):]
		}
		for name, file := range files {
			_, err := Parse([]byte(file))
			if err != nil && strings.Contains(strings.ToLower(err.Error()), strings.ToLower(raw)) {
				t.Errorf("%s, %s: the error repeats it: %v", raw, name, err)
			}
		}
	}
}

// cut returns what stands before a scalar in a text, and the rest.
func cut(text string, n *yaml.Node) (before, rest string) {
	at := 0
	for range n.Line - 1 {
		at += strings.IndexByte(text[at:], '\n') + 1
	}
	return text[:at+n.Column-1], text[at+n.Column-1:]
}

// scalars returns every name and value of a YAML text, in order.
func scalars(t *testing.T, text string) []*yaml.Node {
	var root yaml.Node
	if err := yaml.Load([]byte(text), &root); err != nil {
		t.Fatal(err)
	}
	var all []*yaml.Node
	var walk func(*yaml.Node)
	walk = func(n *yaml.Node) {
		if n.Kind == yaml.ScalarNode {
			all = append(all, n)
		}
		for _, c := range n.Content {
			walk(c)
		}
	}
	walk(&root)
	return all
}
