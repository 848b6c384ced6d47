package ask

import (
	"testing"

	"google.golang.org/protobuf/proto"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A node passes over fields that it does not know, so a wrong number would measure checks without meters.
func TestChecksOfTheMeteredTierHaveItsMeters(t *testing.T) {
	want := &sluicev1.CheckRequest{Key: "a", Tier: Metered, Meters: map[string]uint32{"search": 1, "tokens": 100}}
	one, batch := new(sluicev1.CheckRequest), new(sluicev1.CheckBatchRequest)
	if err := proto.Unmarshal(check(Metered).request(nil, []string{"a"}), one); err != nil || !proto.Equal(one, want) {
		t.Errorf("a check is %v (%v), want %v", one, err, want)
	}
	twice := &sluicev1.CheckBatchRequest{Checks: []*sluicev1.CheckRequest{want, want}}
	if err := proto.Unmarshal(checkBatch(Metered).request(nil, []string{"a", "a"}), batch); err != nil || !proto.Equal(batch, twice) {
		t.Errorf("a batch is %v (%v), want %v", batch, err, twice)
	}
}
