package client

import (
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A test of package peer writes the file, and makes sure that it has every field.
func TestEveryFieldOfADecisionReachesTheCaller(t *testing.T) {
	var decisions map[string]json.RawMessage
	if text, err := os.ReadFile("../clients/every-field.json"); err != nil || json.Unmarshal(text, &decisions) != nil {
		t.Fatal("the file can't be read:", err)
	}
	for name, text := range decisions {
		d := new(sluicev1.Decision)
		if err := protojson.Unmarshal(text, d); err != nil {
			t.Fatal(err)
		}
		whole := readBothWays(t, d)
		withoutEachField(d, func(path string) {
			if reflect.DeepEqual(readBothWays(t, d), whole) {
				t.Errorf("%s: %s gets lost", name, path)
			}
		})
	}
}

// readBothWays reads d as the response of a unary call and of a stream, which must give the same.
func readBothWays(t *testing.T, d *sluicev1.Decision) (streamed streamResult) {
	b, _ := proto.Marshal(d)
	if unary := decisionFields(d); !streamed.parseDecision(b) || !reflect.DeepEqual(streamed.decision, unary) {
		t.Fatalf("a stream gives\n%+v, and a unary call\n%+v", streamed.decision, unary)
	}
	return streamed
}

// withoutEachField calls try for each field of d and its parts, while that field is cleared.
func withoutEachField(d *sluicev1.Decision, try func(path string)) {
	type place struct {
		path  string
		of    protoreflect.Message
		field protoreflect.FieldDescriptor
	}
	var places []place
	protorange.Range(d.ProtoReflect(), func(p protopath.Values) error {
		if field := p.Index(-1).Step.FieldDescriptor(); field != nil && field.Message() == nil && !field.IsList() {
			places = append(places, place{p.Path.String(), p.Index(-2).Value.Message(), field})
		}
		return nil
	})
	for _, p := range places {
		value := p.of.Get(p.field)
		p.of.Clear(p.field)
		try(p.path)
		p.of.Set(p.field, value)
	}
}
