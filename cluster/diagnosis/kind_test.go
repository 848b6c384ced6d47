package diagnosis

import "testing"

func TestEveryKindHasACodeOfItsOwn(t *testing.T) {
	for kind := range Kind(len(codes)) {
		if kind == Unknown {
			continue
		}
		if m := kind.Message("text"); m.Code == "" || m.Kind() != kind {
			t.Errorf("kind %d has the code %q, which stands for kind %d", kind, m.Code, m.Kind())
		}
	}
}

func TestOnlyTheCodeDeterminesTheKind(t *testing.T) {
	for code, want := range map[string]Kind{"": Unknown, "overloaded": Overloaded, "of_a_later_release": Unknown} {
		if got := (Message{Code: code, Text: "the policy file was rejected"}).Kind(); got != want {
			t.Errorf("code %q: got %s, want %s", code, got.Code(), want.Code())
		}
	}
}
