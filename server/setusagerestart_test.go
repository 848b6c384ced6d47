package server_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/peer"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func (r *usageRig) mustSetMonths(node string, organizations int, used uint32) {
	r.t.Helper()
	if err := r.setMonths(node, organizations, used); err != nil {
		r.t.Fatal(err)
	}
}

func TestUsageThatWasSetSurvivesAnOutdatedDiskThatStartsFirst(t *testing.T) {
	inUsageRig(t, func(t *testing.T, r *usageRig) {
		r.mustSetMonths("a", 60, 42)
		r.stopAll()
		r.startTogether("a", "b", "c")
		r.stop("c")
		r.mustSetMonths("a", 60, 7)
		r.stopAll()
		r.startTogether("c")
		r.startTogether("a", "b")
		time.Sleep(10 * time.Second) // for the merges
		r.expectMonths(60, 7)
	})
}

func TestForgetEndsTheWaitForADisk(t *testing.T) {
	inUsageRig(t, func(t *testing.T, r *usageRig) {
		r.mustSetMonths("a", 60, 42)
		r.stopAll()
		r.startTogether("a", "b")
		if err := r.setMonths("a", 60, 7); !errors.Is(err, peer.ErrAwaitsDisk) {
			t.Fatalf("without c: %v", err)
		}
		admin := adminv1.NewAdminServiceClient(dialGRPC(t, r.by["a"].AdminAddr()))
		if _, err := admin.Forget(t.Context(), &adminv1.ForgetRequest{Name: "cc"}); status.Code(err) != codes.NotFound || !strings.Contains(err.Error(), "match is c,") {
			t.Errorf("a mistyped name: %v", err)
		}
		for _, found := range []bool{true, false} {
			if resp, err := admin.Forget(t.Context(), &adminv1.ForgetRequest{Name: "c"}); err != nil || resp.GetFound() != found || len(resp.GetFailed()) > 0 {
				t.Fatalf("%v, %v; want found: %v", resp, err, found)
			}
		}
		r.mustSetMonths("b", 60, 8)

		r.stopAll() // the wait must not begin again
		r.startTogether("a", "b")
		r.mustSetMonths("a", 60, 7)

		r.startTogether("c") // it comes back after all, with the old counts
		time.Sleep(10 * time.Second)
		r.expectMonths(60, 7)
	})
}
