package editdistance

import "testing"

func TestBetween(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want int
	}{
		{"", "", 0}, {"", "key", 3}, {"key", "key", 0}, {"polcy", "policy", 1}, {"metre", "meter", 1},
		{"müller", "muller", 1}, {"ognaization", "organization", 2}, {"tier", "used", 3},
	} {
		if there, back := Between(c.a, c.b), Between(c.b, c.a); there != c.want || back != c.want {
			t.Errorf("%q and %q: %d and %d, want %d", c.a, c.b, there, back, c.want)
		}
	}
}
