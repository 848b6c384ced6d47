package httpauth

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// This file encodes a UsageResponse as jsonOptions does. For 1,000 organizations, protojson's
// reflection would take longer than all the rest of the call.

// appendUsageResponse appends resp as JSON.
func appendUsageResponse(b []byte, resp *sluicev1.UsageResponse) ([]byte, error) {
	b = append(b, `{"results":[`...)
	for i, result := range resp.GetResults() {
		b = appendComma(b, i)
		if result.GetUsage() == nil {
			failure, err := jsonOptions.Marshal(result)
			if err != nil {
				return nil, err
			}
			b = append(b, failure...)
			continue
		}
		b = appendText(b, `{"id":`, result.GetId())
		b = append(appendOrganizationUsage(append(b, `,"usage":`...), result.GetUsage()), '}')
	}
	return append(b, "]}"...), nil
}

func appendOrganizationUsage(b []byte, u *sluicev1.OrganizationUsage) []byte {
	b = appendText(b, `{"tier":`, u.GetTier())
	b = appendText(b, `,"source":`, u.GetSource().String())
	b = appendNumber(b, `,"renews_on":`, &u.RenewsOn)
	b = appendText(b, `,"status":`, u.GetStatus())
	b = appendText(b, `,"name":`, u.GetName())
	b = append(appendWindows(append(b, ','), u.GetWindows()), `,"meters":{`...)
	for i, name := range slices.Sorted(maps.Keys(u.GetMeters())) {
		b = append(appendText(appendComma(b, i), "", name), ":{"...)
		b = append(appendWindows(b, u.GetMeters()[name].GetWindows()), '}')
	}
	b = appendNumber(b, `},"runs_in_use":`, &u.RunsInUse)
	b = appendNumber(b, `,"runs_limit":`, u.RunsLimit)
	b = appendText(b, `,"exactness":`, u.GetExactness().String())
	return append(strconv.AppendBool(append(b, `,"shadow":`...), u.GetShadow()), '}')
}

func appendWindows(b []byte, windows []*sluicev1.WindowUsage) []byte {
	b = append(b, `"windows":[`...)
	for i, w := range windows {
		b = appendText(appendComma(b, i), `{"calendar":`, w.GetCalendar().String())
		b = appendNumber(b, `,"per_ms":`, &w.PerMs)
		b = appendNumber(b, `,"limit":`, w.Limit)
		b = appendNumber(b, `,"used":`, &w.Used)
		b = appendNumber(b, `,"remaining":`, w.Remaining)
		if w.ResetUnix != nil {
			b = append(strconv.AppendInt(append(b, `,"reset_unix":"`...), w.GetResetUnix(), 10), '"')
		}
		b = append(appendKind(b, w), '}')
	}
	return append(b, ']')
}

// appendKind appends the fields that only buckets, fixed windows and windows in a time zone have.
func appendKind(b []byte, w *sluicev1.WindowUsage) []byte {
	if w.ResetOffset != nil {
		b = strconv.AppendInt(append(b, `,"reset_offset":`...), int64(w.GetResetOffset()), 10)
	}
	if refill := w.GetRefill(); refill != nil {
		b = appendNumber(b, `,"refill":{"units":`, &refill.Units)
		b = append(appendNumber(b, `,"per_ms":`, &refill.PerMs), '}')
	}
	if w.GetFixed() {
		b = append(b, `,"fixed":true`...)
	}
	return b
}

// appendComma appends the separator that precedes item i of a list.
func appendComma(b []byte, i int) []byte {
	if i == 0 {
		return b
	}
	return append(b, ',')
}

func appendText(b []byte, prefix, text string) []byte {
	quoted, _ := json.Marshal(text) // it can't fail for a string
	return append(append(b, prefix...), quoted...)
}

// appendNumber appends nothing if n is nil.
func appendNumber(b []byte, prefix string, n *uint32) []byte {
	if n == nil {
		return b
	}
	return strconv.AppendUint(append(b, prefix...), uint64(*n), 10)
}
