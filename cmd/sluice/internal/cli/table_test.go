package cli

import (
	"strings"
	"testing"
)

func TestTablesAlignWholeCells(t *testing.T) {
	long := strings.Repeat("ü", LineWidth)
	got := Table("> ", [][]string{{"name", "address"}, {long, "127.0.0.1:7070"}, {"b", ""}})
	want := "> name" + strings.Repeat(" ", LineWidth-2) + "address\n> " + long + "  127.0.0.1:7070\n> b\n"
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
