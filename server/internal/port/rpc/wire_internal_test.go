package rpc

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

func TestItemsOf(t *testing.T) {
	field := func(number protowire.Number, length int) []byte {
		return protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), strings.Repeat("x", length))
	}
	join := func(parts ...[]byte) (all []byte) {
		for _, p := range parts {
			all = append(all, p...)
		}
		return all
	}
	for name, c := range map[string]struct {
		message []byte
		want    int
	}{
		"none":               {nil, 0},
		"short ones":         {join(field(3, 0), field(3, 1), field(3, 127)), 3},
		"long ones":          {join(field(3, 128), field(3, 20_000), field(3, 5)), 3},
		"among other fields": {join([]byte{1 << 3, 7}, field(3, 5), field(2, 5), []byte{3 << 3, 7}, field(3, 5)), 2},
		"then half of one":   {join(field(3, 5), field(3, 5)[:4]), 1},
		"around a group":     {join(field(3, 5), []byte{4<<3 | 3}, field(3, 5), []byte{5<<3 | 5, 0, 0, 0, 0, 4<<3 | 4}, field(3, 5)), 2},
	} {
		if got := itemsOf(c.message, 3); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestIsUTF8LooksAtEveryByte(t *testing.T) {
	for before := range 20 {
		for after := range 20 {
			for text, want := range map[string]bool{"": true, "é": true, "\xff": false, "\xc3": false} {
				if b := append(append(make([]byte, before), text...), make([]byte, after)...); isUTF8(b) != want {
					t.Errorf("%q: want %t", b, want)
				}
			}
		}
	}
}
