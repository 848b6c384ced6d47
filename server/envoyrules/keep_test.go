package envoyrules

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

// limitsOf reads files that replace old, and returns the limits for some descriptors of the domain d; - stands for none. In the files
// #5 is a limit of 5.
func limitsOf(old *Config, asked string, texts ...string) (c *Config, limits string, err error) {
	var files []File
	for i, text := range texts {
		for n := range 10 {
			text = strings.ReplaceAll(text, fmt.Sprint("#", n), fmt.Sprintf("rate_limit: {unit: day, requests_per_unit: %d}", n))
		}
		files = append(files, File{fmt.Sprint(i, ".yaml"), []byte(text)})
	}
	if c, err = parseAfter(old, files, false); c == nil {
		return nil, "no rules", err
	}
	for one := range strings.SplitSeq(asked, "; ") {
		if r := c.Find("d", entriesOf(one)); r != nil {
			limits += fmt.Sprint(r.Limit)
		} else {
			limits += "-"
		}
	}
	return c, limits, err
}

func TestAMistakeCostsOnlyItsRule(t *testing.T) {
	const head, bad = "domain: d\ndescriptors:\n- {key: z, #9}\n", "rate_limit: {unit: days}"
	for _, c := range []struct{ name, text, other, want string }{
		{"a wrong value falls to its key", "- {key: a, value: x, " + bad + "}\n- {key: a, #1}", "", "11-9"},
		{"rules below a wrong one", "- {key: a, " + bad + ", descriptors: [{key: b, #2}]}", "", "--29"},
		{"rules below an unknown field", "- {key: a, shadow: true, #1, descriptors: [{key: b, #2}]}", "", "--29"},
		{"the rule above a wrong one", "- {key: a, #1, descriptors: [{key: b, limit: 2}, c]}", "", "11-9"},
		{"a misspelled value", "- {key: a, vaule: x, #3, descriptors: [{key: b, #2}]}\n- {key: a, #1}", "", "11-9"},
		{"a value that is a list", "- {key: a, value: [x], descriptors: [{key: b, #2}]}", "", "---9"},
		{"a key twice", "- {key: a, #1}\n- {key: a, #3, descriptors: [{key: b, #2}]}", "", "1129"},
		{"a file that is not YAML", "- {key: a, #1}", "domain: [", "11-9"},
		{"a domain twice", "- {key: a, #1}", "domain: d\ndescriptors: [{key: a, value: y, #4}]", "14-9"},
	} {
		_, got, err := limitsOf(nil, "a=x; a=y; a=x, b=x; z=x", head+c.text, cmp.Or(c.other, "domain: e"))
		if got != c.want || err == nil {
			t.Errorf("%s: %s, want %s and an error: %v", c.name, got, c.want, err)
		}
	}
}

func TestARuleThatTurnsWrongStays(t *testing.T) {
	const head, asked = "domain: d\ndescriptors:\n", "a=xy; a=y; gone=x"
	old, got, err := limitsOf(nil, asked, head+"- {key: a, value: x*, #1}\n- {key: a, value: '*', #2}\n- {key: gone, #3}")
	if got != "123" || err != nil {
		t.Fatal(got, err)
	}
	const changed = "\n- {key: a, value: '*', #5}"
	for _, c := range []struct{ name, text, want string }{
		{"its unit", head + "- {key: a, value: x*, rate_limit: {unit: days}}" + changed, "15-"},
		{"its mode", head + "- {key: a, value: x*, shadow_mode: 1, #4}" + changed, "153"},
		{"written twice", head + "- {key: a, value: x*, #4}\n- {key: a, value: x*, #6}" + changed, "15-"},
		{"its key", head + "- {key: a, value: x*, #4}\n- {kye: gone, #6}" + changed, "453"},
		{"not YAML", "domain: [", "123"},
		{"empty", "", "123"},
		{"no domain", "descriptors: []", "123"},
	} {
		next := old
		for range 2 { // it stays for as long as the mistake does
			if next, got, err = limitsOf(next, asked, c.text); got != c.want || err == nil {
				t.Errorf("%s: %s, want %s and an error: %v", c.name, got, c.want, err)
			}
		}
		if _, got, err = limitsOf(next, asked, head+changed); got != "55-" || err != nil {
			t.Errorf("%s, corrected: %s, %v", c.name, got, err)
		}
	}
}
