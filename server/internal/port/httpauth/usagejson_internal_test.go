package httpauth

import (
	"encoding/json"
	"reflect"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// protojson writes the fields without a value too, so this also fails if the proto gets a new field.
func TestUsageIsEncodedAsByProtojson(t *testing.T) {
	for _, text := range []string{
		``,
		`results {usage {}} results {id: "a" error {code: 3 message: "wrong"}}`,
		`results {id: "a\"\\\n<ü\u2028" usage {
			tier: "pro" source: PLAN_SOURCE_LOOKUP renews_on: 17 status: "active" name: "\x01 \U0001F600" runs_in_use: 2 runs_limit: 0
			exactness: EXACTNESS_DEGRADED shadow: true
			windows {per_ms: 60000 limit: 5 used: 6 remaining: 0} windows {calendar: CALENDAR_MONTH per_ms: 2678400000 used: 7 reset_unix: 1800144000}
			meters {key: "tokens" value {windows {calendar: CALENDAR_DAY limit: 9 remaining: 8}}} meters {key: "images" value {}}
		}}`,
	} {
		resp := new(sluicev1.UsageResponse)
		if err := prototext.Unmarshal([]byte(text), resp); err != nil {
			t.Fatal(err)
		}
		decode := func(b []byte, err error) (value any) {
			if err != nil || json.Unmarshal(b, &value) != nil {
				t.Fatalf("%s: %v", b, err)
			}
			return value
		}
		if got, want := decode(appendUsageResponse(nil, resp)), decode(jsonOptions.Marshal(resp)); !reflect.DeepEqual(got, want) {
			t.Errorf("got  %v\nwant %v", got, want)
		}
	}
}
