package client_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
)

// Field names the wrong field of the caller's request, whether the client or a node finds the
// mistake, and wherever the check stood in the message that was sent.
func TestErrorNamesTheWrongField(t *testing.T) {
	c := clienttest.New(t).Client()
	good := client.CheckRequest{Key: "k"}
	for field, wrong := range map[string]client.CheckRequest{
		"/key":  {Key: "\xff"},
		"/cost": {Key: "other", Cost: client.Cost(1 << 31)},
	} {
		_, single := c.Check(t.Context(), wrong)
		_, together := c.CheckAll(t.Context(), good, wrong)
		for want, err := range map[string]error{field: single, "/checks/1" + field: together} {
			if e, ok := errors.AsType[*client.Error](err); !ok || e.Field != want || !strings.HasPrefix(e.Message, want+": ") {
				t.Errorf("%#v, want the field %s", err, want)
			}
		}
	}
}
