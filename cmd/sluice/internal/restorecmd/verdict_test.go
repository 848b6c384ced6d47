package restorecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/journal"
)

// backupsOf returns backups of the nodes a, b, c and so on, in a cluster with these members. Each of has is
// a backup's partitions, with an x for those that it has.
func backupsOf(members string, has ...string) (backups []*journal.Backup) {
	for i, partitions := range has {
		name := string(rune('a' + i))
		b := &journal.Backup{Dir: "dir-" + name, Node: name, Keys: 1, Members: strings.Fields(members)}
		for _, mark := range partitions {
			b.Has = append(b.Has, mark == 'x')
		}
		backups = append(backups, b)
	}
	return backups
}

func TestSeveralBackupsMustHaveTheWholeCluster(t *testing.T) {
	for _, test := range []struct {
		backups []*journal.Backup
		flaw    string
	}{
		{backupsOf("a b c", "xx-"), ""},
		{backupsOf("a b c", "xx-", "-xx", "x-x"), ""},
		{backupsOf("a b c", "xx-", "-xx"), ""},
		{backupsOf("a b", "xx-", "xx-"), "no backup has 1 of the partitions"},
		{backupsOf("a b c", "xx-", "xx-"), "that of c is missing"},
		{backupsOf("a b c d", "xxx", "xxx"), "the backups of c, d are missing"},
	} {
		got := strings.Join(flawsOf(test.backups), "\n")
		if (got == "") != (test.flaw == "") || !strings.Contains(got, test.flaw) {
			t.Errorf("got %q, want %q", got, test.flaw)
		}
	}
}

func TestBackupsMustBeFromOneCluster(t *testing.T) {
	for want, spoil := range map[string]func(*journal.Backup){
		"different clusters": func(b *journal.Backup) { b.Keys++ },
		"both from the node": func(b *journal.Backup) { b.Node = "a" },
	} {
		backups := backupsOf("a b", "x", "x")
		spoil(backups[1])
		if err := checkOneCluster(backups); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestBackupsOfDifferentTimesGetAWarning(t *testing.T) {
	for spread, warns := range map[time.Duration]bool{time.Minute: false, time.Hour: true} {
		backups := backupsOf("a b", "x", "x")
		backups[0].AsOf = backups[1].AsOf.Add(spread)
		var out strings.Builder
		if err := new(flags).judge(&out, backups); err != nil || strings.Contains(out.String(), "apart") != warns {
			t.Errorf("%v apart: %v, %s", spread, err, &out)
		}
	}
}
