package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func TestASilentNodeMayStillAllowARevokedKey(t *testing.T) {
	e := &enforcement{
		subject:    subject{answers: new(cachedAnswers)},
		database:   &cachedAnswer{Answered: true, Status: policy.Revoked},
		unanswered: []string{"c: no connection"},
	}
	resp := new(adminv1.InspectResponse)
	e.addTo(resp)
	if new(service).deniedEverywhere(t.Context(), nil, e) || !strings.Contains(fmt.Sprint(resp.GetLookupNotes()), "did not respond (c: ") {
		t.Errorf("%v", resp)
	}
}
