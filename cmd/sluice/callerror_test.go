package main

import (
	"errors"
	"testing"

	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/rpcerror"
)

func TestOverloadIsExplained(t *testing.T) {
	var flags nodeFlags
	for _, err := range []error{
		flags.explainCall("node-1:7070", status.Convert(rpcerror.Overloaded())),
		flags.explainClient(client.ErrOverloaded),
	} {
		if !errors.Is(err, errOverloaded) {
			t.Errorf("got %q", err)
		}
	}
}
