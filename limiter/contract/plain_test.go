package contract

import "testing"

func TestPlainPrefersAnEnforcedLimit(t *testing.T) {
	type meter struct {
		name      string
		remaining uint32
		shadow    bool
	}
	for _, test := range []struct {
		plain  Plain
		meters []meter
		want   string // "": the request windows
	}{
		{Plain{HasWindows: true}, []meter{{"a", 1, false}, {"b", 0, true}}, ""},
		{Plain{HasWindows: true, Shadow: true}, []meter{{"a", 1, true}}, ""},
		{Plain{HasWindows: true, Shadow: true}, []meter{{"a", 0, true}, {"b", 5, false}, {"c", 4, false}, {"d", 0, true}}, "c"},
		{Plain{Shadow: true}, []meter{{"a", 2, true}, {"b", 1, true}}, "b"},
		{Plain{}, []meter{{"a", 0, true}, {"b", 5, false}, {"c", 6, false}}, "b"},
	} {
		got, plain := "", test.plain
		for _, m := range test.meters {
			if plain.Prefers(m.name, 1, RateLimit{Limit: 9, Remaining: m.remaining}, m.shadow) {
				got = m.name
			}
		}
		if got != test.want {
			t.Errorf("%+v with %v shows %q, want %q", test.plain, test.meters, got, test.want)
		}
	}
}
