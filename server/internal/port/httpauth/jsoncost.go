package httpauth

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter/contract"
)

// decodeJSON reads body into req. protojson rejects a cost with a fraction, so decodeJSON then
// rounds the costs in body up, and tries again.
func decodeJSON(body []byte, req proto.Message) error {
	err := protojson.Unmarshal(body, req)
	if err != nil && roundCosts(body) {
		return protojson.Unmarshal(body, req)
	}
	return err
}

// roundCosts overwrites each cost in body with its whole units, and reports whether there was any. It
// pads them with spaces, so that errors still have the right positions.
func roundCosts(body []byte) (found bool) {
	d := jsontext.NewDecoder(bytes.NewReader(body))
	for {
		t, err := d.ReadToken()
		if err != nil {
			return found
		}
		if t.Kind() != '0' || !isCost(d.StackPointer()) {
			continue
		}
		text := t.String()
		units, ok := contract.ParseUnits(text)
		if rounded := fmt.Sprintf("%-*d", len(text), units); ok && len(rounded) == len(text) {
			copy(body[int(d.InputOffset())-len(text):], rounded)
			found = true
		}
	}
}

// isCost reports whether the value at p is a cost, or the units of a meter.
func isCost(p jsontext.Pointer) bool {
	field, parent := protoName(p.LastToken()), protoName(p.Parent().LastToken())
	return field == "cost" || field == "request_cost" || parent == "meters" || parent == "min_meters"
}
