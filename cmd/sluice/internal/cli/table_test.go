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

func TestOutputFitsANarrowTerminal(t *testing.T) {
	rows := [][]string{{"name", "state", "address", "keys"}, {"node-1", "serving", "10.0.0.1:7070", "12"}}
	const sentence = "healthy: customers are not affected. 1 node is serving."
	for columns, want := range map[int]string{
		0:  sentence + "\n" + Table("", rows),
		55: sentence + "\n" + Table("", rows),
		30: "healthy: customers are not\naffected. 1 node is serving.\n" +
			"name    state    address\nnode-1  serving  10.0.0.1:7070\n\nname    keys\nnode-1  12\n",
	} {
		screen := NewScreen(&Screen{columns: columns})
		PrintHeadline(screen, sentence)
		PrintTable(screen, "", rows)
		if got := screen.String(); got != want {
			t.Errorf("in %d columns:\n%s\nwant\n%s", columns, got, want)
		}
	}
}
