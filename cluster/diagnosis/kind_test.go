package diagnosis

import (
	"os"
	"strings"
	"testing"
)

func TestEveryKindHasADocumentedCodeOfItsOwn(t *testing.T) {
	manual, err := os.ReadFile("../../docs/troubleshooting.md")
	if err != nil {
		t.Fatal(err)
	}
	for kind := range Kind(len(codes)) {
		if kind == Unknown {
			continue
		}
		if m := kind.Message(PolicyRejected); m.Code == "" || m.Kind() != kind {
			t.Errorf("kind %d has the code %q, which stands for kind %d", kind, m.Code, m.Kind())
		}
		if !strings.Contains(string(manual), "`"+kind.Code()+"`") {
			t.Errorf("docs/troubleshooting.md lacks the code %s", kind.Code())
		}
	}
}

func TestOnlyATextWithoutACodeIsInterpreted(t *testing.T) {
	for code, want := range map[string]Kind{"": FileRejected, "overloaded": Overloaded, "of_a_later_release": Unknown} {
		if got := (Message{Code: code, Text: PolicyRejected}).Kind(); got != want {
			t.Errorf("code %q: got %s, want %s", code, got.Code(), want.Code())
		}
	}
}
