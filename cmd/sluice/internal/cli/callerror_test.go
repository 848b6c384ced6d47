package cli

import (
	"errors"
	"testing"

	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/proto/rpcerror"
)

func TestOverloadIsExplained(t *testing.T) {
	var flags NodeFlags
	for _, err := range []error{
		flags.explainCall("node-1:7070", status.Convert(rpcerror.Overloaded())),
		flags.ExplainClient(client.ErrOverloaded),
	} {
		if !errors.Is(err, errOverloaded) {
			t.Errorf("got %q", err)
		}
	}
}
