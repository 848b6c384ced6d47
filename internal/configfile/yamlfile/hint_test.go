package yamlfile_test

import (
	"strings"
	"testing"

	"github.com/overten/sluice/internal/configfile/yamlfile"
)

func TestPlainNumber(t *testing.T) {
	for value, want := range map[string]string{
		"10k": "10000", "10K": "10000", "2M": "2000000", "1_000": "1000", "1,000,000": "1000000", "10 000": "10000", "1'000": "1000",
		"1000": "", "1.000": "", "0k": "", "10kB": "", "1,5": "", "k": "", "": "", "1234567890123k": "",
	} {
		if got := yamlfile.PlainNumber(value); got != want {
			t.Errorf("PlainNumber(%q) = %q, want %q", value, got, want)
		}
	}
}

func TestHintAtACommentWithSlashes(t *testing.T) {
	text := []byte("\n// our limits\n{\n  \"tiers\": {}\n}\n")
	_, problem := yamlfile.Format{MaxDepth: 4}.Load(text)
	if problem == nil || !strings.HasSuffix(problem.Text, "; line 2 has a comment that starts with a slash: YAML comments start with #") {
		t.Errorf("the problem is %v", problem)
	}
}

func TestOnlyAWrongNoBreakSpaceIsNamed(t *testing.T) {
	const valid = "# a\u00a0comment\na: 'Acme\u00a0GmbH'\nb: Acme\u00a0AG\n"
	for text, want := range map[string]string{
		valid + "c:\n    d: 1\n  e: 2\n":              "",
		valid + "c:\u00a0\n  d: 1\ne: Acme\u00a0SE\n": "line 4 contains a non-breaking space: replace it with a normal space",
	} {
		_, problem := yamlfile.Format{MaxDepth: 4}.Load([]byte(text))
		if problem == nil {
			t.Fatalf("%q is taken", text)
		}
		if _, got, _ := strings.Cut(problem.Text, "; "); got != want {
			t.Errorf("%q: the hint is %q, want %q", text, got, want)
		}
	}
}
