package envoy_test

import (
	"strings"
	"testing"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
)

// Each field of our messages is the field of Envoy's with that number.
func TestMessagesAreEnvoys(t *testing.T) {
	compared := make(map[protoreflect.FullName]bool)
	var compare func(ours, envoys protoreflect.MessageDescriptor, isRequest bool)
	compare = func(ours, envoys protoreflect.MessageDescriptor, isRequest bool) {
		compared[ours.FullName()] = true
		for i := range ours.Fields().Len() {
			f := ours.Fields().Get(i)
			want := envoys.Fields().ByNumber(f.Number())
			switch {
			case want == nil || f.Name() != want.Name() || f.Cardinality() != want.Cardinality() || !sameOnTheWire(f.Kind(), want.Kind()):
				t.Errorf("%s is not field %d of %s", f.FullName(), f.Number(), envoys.FullName())
			case isRequest && f.Kind() == protoreflect.StringKind:
				t.Errorf("%s must be bytes, as it may not be UTF-8", f.FullName())
			case f.Enum() != nil:
				compareEnums(t, f.Enum(), want.Enum())
			case f.Message() != want.Message() && f.Message() != nil:
				compare(f.Message(), want.Message(), isRequest)
			}
		}
	}
	of := func(m proto.Message) protoreflect.MessageDescriptor { return m.ProtoReflect().Descriptor() }
	compare(of(&envoyv1.RateLimitRequest{}), of(&ratelimitv3.RateLimitRequest{}), true)
	compare(of(&envoyv1.RateLimitResponse{}), of(&ratelimitv3.RateLimitResponse{}), false)
	compare(of(&envoyv1.CheckRequest{}), of(&authv3.CheckRequest{}), true)
	compare(of(&envoyv1.CheckResponse{}), of(&authv3.CheckResponse{}), false)
	if all := envoyv1.File_sluice_envoy_v1_envoy_proto.Messages().Len(); len(compared) != all {
		t.Errorf("%d of %d messages were compared", len(compared), all)
	}
}

func sameOnTheWire(ours, envoys protoreflect.Kind) bool {
	return ours == envoys || ours == protoreflect.BytesKind && envoys == protoreflect.StringKind ||
		ours == protoreflect.Int32Kind && envoys == protoreflect.EnumKind
}

func compareEnums(t *testing.T, ours, envoys protoreflect.EnumDescriptor) {
	t.Helper()
	for i := 1; i < ours.Values().Len(); i++ { // the zero value has another name
		v := ours.Values().Get(i)
		if want := envoys.Values().ByNumber(v.Number()); want == nil || !strings.HasSuffix(string(v.Name()), "_"+string(want.Name())) {
			t.Errorf("%s is not value %d of %s", v.FullName(), v.Number(), envoys.FullName())
		}
	}
}

// Tools such as grpcurl learn Envoy's own messages from the node.
func TestReflectionShowsEnvoysFiles(t *testing.T) {
	stream, err := reflectionv1.NewServerReflectionClient(start(t, nil).conn).ServerReflectionInfo(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []protoreflect.FileDescriptor{
		ratelimitv3.File_envoy_service_ratelimit_v3_rls_proto, authv3.File_envoy_service_auth_v3_external_auth_proto,
	} {
		service := string(want.Services().Get(0).FullName())
		if err := stream.Send(&reflectionv1.ServerReflectionRequest{
			MessageRequest: &reflectionv1.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: service},
		}); err != nil {
			t.Fatal(err)
		}
		resp, err := stream.Recv()
		files, got := resp.GetFileDescriptorResponse().GetFileDescriptorProto(), new(descriptorpb.FileDescriptorProto)
		if len(files) == 0 || proto.Unmarshal(files[0], got) != nil || !proto.Equal(got, protodesc.ToFileDescriptorProto(want)) {
			t.Errorf("%s is in %q: %v", service, got.GetName(), err)
		}
	}
}

// Calls reuse memory. An answer has nothing of the calls before it.
func TestAnswersDoNotDependOnEarlierCalls(t *testing.T) {
	used := start(t, nil)
	costly := descriptor("api_key", "c", "tier", "pro")
	costly.HitsAddend = wrapperspb.UInt64(100)
	for _, descriptors := range [][]*commonv3.RateLimitDescriptor{
		{costly, descriptor("api_key", "d"), descriptor("api_key", suspended)},
		{descriptor("api_key", "e")},
		{descriptor("path", "/"), descriptor("api_key", "")},
		{descriptor()},
	} {
		if got, want := used.limit(t, 0, descriptors...), start(t, nil).limit(t, 0, descriptors...); !proto.Equal(got, want) {
			t.Errorf("%v: %v, want %v", descriptors, got, want)
		}
	}
}
