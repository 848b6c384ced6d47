package diagnosis

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// A declaration is a constant in kind.go, with the comment after it.
type declaration struct {
	name    string
	kind    Kind
	comment string
}

var kindLine = regexp.MustCompile(`(?m)^\t(\w+) +Kind = "([a-z_]+)" +// (.*)$`)

func declaredKinds(t *testing.T) (all []declaration) {
	t.Helper()
	source, err := os.ReadFile("kind.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range kindLine.FindAllStringSubmatch(string(source), -1) {
		all = append(all, declaration{m[1], Kind(m[2]), m[3]})
	}
	if n := strings.Count(string(source), "\n\t") - strings.Count(string(source), "\n\t//"); n != len(all) {
		t.Fatalf("kind.go has %d constants, but only %d match %s", n, len(all), kindLine)
	}
	return all
}

func TestEveryKindHasACodeOfItsOwn(t *testing.T) {
	names := make(map[Kind]string)
	for _, d := range declaredKinds(t) {
		if other, taken := names[d.kind]; taken {
			t.Errorf("%s and %s both have the code %q", other, d.name, d.kind)
		}
		names[d.kind] = d.name
		if m := d.kind.Message("text"); m.Kind() != d.kind {
			t.Errorf("a message of kind %s has the code %q", d.name, m.Code)
		}
	}
}

func TestOnlyTheCodeDeterminesTheKind(t *testing.T) {
	for code, want := range map[string]Kind{"": "", "overloaded": Overloaded, "of_a_later_release": "of_a_later_release"} {
		if got := (Message{Code: code, Text: "the policy file was rejected"}).Kind(); got != want {
			t.Errorf("code %q: got %q, want %q", code, got, want)
		}
	}
}

func TestTheZeroKindIsUnknown(t *testing.T) {
	if got := Kind("").Message("text").Code; got != "unknown" {
		t.Errorf("the code is %q", got)
	}
}
