package apikey_test

import (
	"io"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/overten/sluice/gateway/internal/apikey"
)

func TestSwapFindsTheKeyHoweverTheTextIsSplit(t *testing.T) {
	const secret = "aab/aac"
	swap := apikey.NewSwap(secret, "x:1")
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOf(rapid.SampledFrom([]string{secret, "aab%2Faac", `aab\/aac`, "a", "aab/aa", "c", " "})).Draw(t, "words"), "")
		var parts []io.Reader
		for rest := text; rest != ""; {
			n := rapid.IntRange(1, min(9, len(rest))).Draw(t, "size")
			parts, rest = append(parts, strings.NewReader(rest[:n])), rest[n:]
		}
		want := text
		for _, spelling := range []string{secret, "aab%2Faac", `aab\/aac`} {
			want = strings.ReplaceAll(want, spelling, "x%3A1")
		}
		if got, err := io.ReadAll(swap.Reader(io.MultiReader(parts...))); err != nil || string(got) != want {
			t.Fatalf("got %q, error %v; want %q", got, err, want)
		}
	})
}

func TestSwapHoldsBackNothingElse(t *testing.T) {
	r, w := io.Pipe()
	go func() { _, _ = io.WriteString(w, "data: 1\n\nsec") }()
	p := make([]byte, 100)
	if n, err := apikey.NewSwap("secret", "x").Reader(r).Read(p); err != nil || string(p[:n]) != "data: 1\n\n" {
		t.Errorf("read %q, error %v", p[:n], err)
	}
}
