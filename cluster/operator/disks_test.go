package operator

import (
	"errors"
	"testing"

	"github.com/overten/sluice/cluster/peer"
)

func TestWhyUsageCannotBeSet(t *testing.T) {
	type members = map[string]peer.LateDisks
	silent := errors.New("no connection")
	for name, c := range map[string]struct {
		late  members
		errs  map[string]error
		want  error
		final bool
	}{
		"all is well":               {late: members{"a": {}, "b": {}}, final: true},
		"a member is silent":        {late: members{"a": {}}, errs: map[string]error{"b": silent}, want: silent},
		"a node has not started":    {late: members{"a": {Missing: []string{"b"}}}, want: peer.ErrAwaitsDisk, final: true},
		"that node has just joined": {late: members{"a": {Missing: []string{"b"}}, "b": {}}, want: peer.ErrAwaitsDisk},
		"its disk is being merged":  {late: members{"a": {}, "b": {Offering: true}}, want: peer.ErrAwaitsDisk},
	} {
		if final, err := lateDisksError(c.late, c.errs, peer.ErrAwaitsDisk); !errors.Is(err, c.want) || final != c.final {
			t.Errorf("%s: %v, final: %t", name, err, final)
		}
	}
}
