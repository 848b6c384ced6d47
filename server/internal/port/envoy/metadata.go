package envoy

import (
	"google.golang.org/protobuf/types/known/structpb"

	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/answer"
)

// shadowMetadata returns the dynamic metadata about shadow tiers, or nil if there is nothing to say.
// dry_run tells Envoy to prefer the API's own rate limit headers, and would_deny is for its access log.
// Unlike a header, metadata is something that no client can see or forge.
//
// Rules with shadow_mode don't cause this metadata.
func shadowMetadata(isDryRun bool, wouldDeny *decide.WouldDeny) *structpb.Struct {
	if !isDryRun && wouldDeny == nil {
		return nil
	}
	fields := map[string]*structpb.Value{}
	if isDryRun {
		fields["dry_run"] = structpb.NewBoolValue(true)
	}
	if wouldDeny != nil {
		fields["would_deny"] = structpb.NewStringValue(answer.WouldDeny(wouldDeny))
	}
	return &structpb.Struct{Fields: fields}
}

// dynamicMetadata returns what Envoy shows to its other filters: the metadata of the rules that let the request pass, and the
// request. It returns nil if none of these rules has metadata. all are the decided rulings of req.
func dynamicMetadata(req *envoyv1.RateLimitRequest, all []ruling) *structpb.Struct {
	merged := new(structpb.Struct)
	for i := range all {
		if r := &all[i]; r.activeRule != nil && r.metadata != nil && !r.Unlimited && (!r.over || r.shadow) {
			merge(merged, r.metadata)
		}
	}
	if len(merged.GetFields()) == 0 {
		return nil
	}
	descriptors := new(structpb.ListValue)
	for _, d := range req.GetDescriptors() {
		entries := new(structpb.ListValue)
		for _, e := range d.GetEntries() {
			entries.Values = append(entries.Values, structpb.NewStringValue(text(e.GetKey())+"="+text(e.GetValue())))
		}
		fields := map[string]*structpb.Value{"entries": structpb.NewListValue(entries)}
		if d.GetHitsAddend() != nil {
			fields["hitsAddend"] = structpb.NewNumberValue(float64(d.GetHitsAddend().GetValue()))
		}
		descriptors.Values = append(descriptors.Values, structpb.NewStructValue(&structpb.Struct{Fields: fields}))
	}
	fields := map[string]*structpb.Value{
		"domain": structpb.NewStringValue(text(req.GetDomain())), "descriptors": structpb.NewListValue(descriptors), "metadata": structpb.NewStructValue(merged),
	}
	if hits := req.GetHitsAddend(); hits > 0 {
		fields["hitsAddend"] = structpb.NewNumberValue(float64(hits))
	}
	return &structpb.Struct{Fields: fields}
}

// merge adds the fields of from to those of to. Where both have a value, that of to stays; if both are structures, they are merged. It
// changes nothing that from refers to. to must not be nil; from may be. Values other than structures are shared afterwards, not
// copied.
func merge(to, from *structpb.Struct) {
	if to.Fields == nil {
		to.Fields = make(map[string]*structpb.Value)
	}
	for name, value := range from.GetFields() {
		old, ok := to.GetFields()[name]
		switch {
		case !ok && value.GetStructValue() != nil:
			part := new(structpb.Struct)
			merge(part, value.GetStructValue())
			to.Fields[name] = structpb.NewStructValue(part)
		case !ok:
			to.Fields[name] = value
		case old.GetStructValue() != nil && value.GetStructValue() != nil:
			merge(old.GetStructValue(), value.GetStructValue())
		}
	}
}
