package textfile_test

import (
	"errors"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/textfile"
)

func TestPlainNumber(t *testing.T) {
	for value, want := range map[string]string{
		"10k": "10000", "10K": "10000", "2M": "2000000", "1_000": "1000", "1,000,000": "1000000", "10 000": "10000", "1'000": "1000",
		"1000": "", "1.000": "", "1.5k": "", "0k": "", "10kB": "", "1,00": "", "1000,000": "", "k": "", "": "", "1234567k": "",
	} {
		if got := textfile.PlainNumber(value); got != want {
			t.Errorf("PlainNumber(%q) = %q, want %q", value, got, want)
		}
	}
}

func TestHintAtACommentWithSlashes(t *testing.T) {
	text := []byte("\n// our limits\n{\n  \"tiers\": {}\n}\n")
	var refused *yaml.LoadError
	if err := yaml.Load(text, new(yaml.Node)); !errors.As(err, &refused) {
		t.Fatal(err)
	}
	if got := textfile.YAMLHint(text, refused); got != "; line 2 has a comment with slashes: begin it with #" {
		t.Errorf("the hint is %q", got)
	}
}

func TestOnlyAWrongNoBreakSpaceIsNamed(t *testing.T) {
	const valid = "# a\u00a0comment\na: 'Acme\u00a0GmbH'\nb: Acme\u00a0AG\n"
	for text, want := range map[string]string{
		valid + "c:\n    d: 1\n  e: 2\n":              "",
		valid + "c:\u00a0\n  d: 1\ne: Acme\u00a0SE\n": "; line 4 has a no-break space: use a blank",
	} {
		var refused *yaml.LoadError
		if err := yaml.Load([]byte(text), new(yaml.Node)); !errors.As(err, &refused) {
			t.Fatal(err)
		}
		if got := textfile.YAMLHint([]byte(text), refused); got != want {
			t.Errorf("%q: the hint is %q, want %q", text, got, want)
		}
	}
}
