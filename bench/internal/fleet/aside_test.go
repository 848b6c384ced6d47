package fleet

import (
	"errors"
	"os"
	"strings"
	"testing"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func TestCheckNoneSetAside(t *testing.T) {
	f, err := New(Config{Dir: t.TempDir(), Nodes: 3})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	log := `gc 7 @0.5s
{"set_aside":"n3"}
{"set_aside":"n2"}
{"set_aside":"n3"}
{"members":3}
`
	if err := os.WriteFile(f.Nodes[1].LogFile(), []byte(log), 0o600); err != nil {
		t.Fatal(err)
	}
	for except, want := range map[string]string{"n1": ": n2, n3", "n2": ": n3"} {
		if err := f.CheckNoneSetAside(except); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("except %s: error %v, want one that ends with %q", except, err, want)
		}
	}
	if err := f.CheckNoneSetAside("n2", "n3"); err != nil {
		t.Error(err)
	}
}

func TestANodeThatIsAsideMustBeEmpty(t *testing.T) {
	for _, c := range []struct {
		held, copies, uncopied uint32
		settled                bool
	}{{settled: true}, {held: 1}, {copies: 1}, {uncopied: 1}} {
		r := settled(3)
		m := r.Members[2]
		m.State = adminv1.NodeState_NODE_STATE_SET_ASIDE
		m.Owned, m.Held, m.Copies = c.held, c.held, c.copies
		r.Partitions, r.Members[0].Uncopied = 20+c.held, c.uncopied
		if err := disagreement(r, 3); err == nil || errors.Is(err, ErrAside) != c.settled {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
