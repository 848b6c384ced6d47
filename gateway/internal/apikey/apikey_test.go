package apikey

import (
	"net/http"
	"testing"
)

func TestRedact(t *testing.T) {
	for _, test := range []struct {
		prefixes []string
		s, want  string
	}{
		{[]string{"sk_live_"}, "nothing here", "nothing here"},
		{[]string{"sk_live_"}, "x sk_live_abc-1_2, sk_live_b.", "x sk_live_…, sk_live_…."},
		{[]string{"sk_live_"}, "sk_live_", "sk_live_…"},
		{[]string{"sk_live_"}, "idsk_live_a.b/c d", "idsk_live_… d"},
		{[]string{"sk_", "pat-"}, "task_1 of sk_a, pat-b and %3Dsk_c", "task_1 of sk_…, pat-… and %3Dsk_…"},
		{[]string{"ab:"}, `key "ab:c!d:fx": unknown`, `key "ab:…": unknown`},
		{nil, "sk_live_a and ab_c", "sk_live_… and ab_c"},
	} {
		if got := NewForm(test.prefixes).Redact(test.s); got != test.want {
			t.Errorf("%q with %q: %q, want %q", test.s, test.prefixes, got, test.want)
		}
	}
}

// The log hides what a request sends as its key, in any form, but not where it is a part of ordinary words.
func TestRedactWhatWasShown(t *testing.T) {
	const long = "0123456789abcdef"
	keys := NewForm(nil)
	for _, test := range []struct{ authorization, s, want string }{
		{"Bearer " + long, "x" + long + "x", "x…x"},
		{"Bearer a", "/a/a/b and a task", "/…/…/b and … task"},
		{`Token token="abc", nonce="1"`, "/abc", "/…"},
		{`Bearer a"b\c`, `header "a\"b\\c"`, `header "…"`},
		{"Bearer a%41b", "/aAb", "/…"},
		{"", "/a", "/a"},
	} {
		h := http.Header{"Authorization": {test.authorization}}
		if got := keys.RedactFor(h, test.s); got != test.want {
			t.Errorf("%q with %q: %q, want %q", test.s, test.authorization, got, test.want)
		}
	}
}
