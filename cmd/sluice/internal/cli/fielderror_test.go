package cli

import (
	"testing"

	"github.com/overten/sluice/limiter/contract"
)

func TestAFieldErrorNamesItsFlag(t *testing.T) {
	if got := newFieldError(contract.InvalidRequest, "/lease_id", "is required").Error(); got != "--lease-id: is required" {
		t.Error(got)
	}
}
