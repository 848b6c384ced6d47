package admincmd

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func TestOrganizationsAreReadAsALookupWritesThem(t *testing.T) {
	got, err := readOrganizations(strings.NewReader("\ufeff" + `{"id": 17, "tier": "pro", "renews_on": 3, "quota": {"tokens": 5}, "status": "canceled"}` +
		"\r\n\r\n" + `{"id": "b", "limits": "=6/1m", "name": "B", "unknown": 1}`))
	want := &sluicev1.UsageRequest{Organizations: []*sluicev1.Organization{
		{Id: "17", Tier: "pro", RenewsOn: 3, Quota: map[string]uint32{"tokens": 5}, Status: "suspended"}, {Id: "b", Limits: "=6/1m", Name: "B"},
	}}
	if err != nil || !proto.Equal(&sluicev1.UsageRequest{Organizations: got}, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	for line, want := range map[string]string{"sk_live_secret": "line 2: must be a JSON object on one line", `{"id": "a"`: "line 2: must be a JSON object", `{}`: "line 2: id"} {
		if _, err := readOrganizations(strings.NewReader("\n" + line)); err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}

func TestBatchesOfOrganizationsFitTheAdminPort(t *testing.T) {
	for _, idLength := range []int{1, 200} {
		var all []*sluicev1.Organization
		for i := range 3000 {
			all = append(all, &sluicev1.Organization{Id: fmt.Sprintf("%0*d", idLength, i)})
		}
		batch := firstBatch(all)
		if size := proto.Size(&sluicev1.UsageRequest{Organizations: batch}); len(batch) < 250 || len(batch) > 1000 || size > 64<<10 {
			t.Errorf("a batch has %d organizations and %d bytes", len(batch), size)
		}
	}
}
