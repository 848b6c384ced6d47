package admincmd

import (
	"fmt"
	"io"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// verdictJSON says whether a request would pass, as `inspect -o json` prints it.
type verdictJSON struct {
	Outcome   string      `json:"outcome"` // allowed, partly_denied, denied or unknown
	Uncertain bool        `json:"uncertain"`
	Causes    []causeJSON `json:"causes"`
	Sentences []string    `json:"sentences"`
}

// causeJSON is a status or limit that denies requests.
type causeJSON struct {
	Kind             string `json:"kind"`
	Owner            string `json:"owner"`
	HTTPStatus       uint32 `json:"http_status"`
	Meter            string `json:"meter,omitempty"`
	Limit            uint32 `json:"limit,omitempty"`
	Used             uint64 `json:"used,omitempty"`
	Remaining        uint32 `json:"remaining,omitempty"`
	PerMS            uint32 `json:"per_ms,omitempty"`
	WaitMS           uint64 `json:"wait_ms,omitempty"`
	UntilUnix        int64  `json:"until_unix,omitempty"`
	UntilOffset      int32  `json:"until_offset,omitempty"`
	Shadow           bool   `json:"shadow,omitempty"`
	CustomQuota      bool   `json:"custom_quota,omitempty"`
	SkippedByProxies bool   `json:"skipped_by_proxies,omitempty"`
}

// denialsJSON says how often one count denied requests in the last one to two minutes.
type denialsJSON struct {
	Owner    string `json:"owner"`
	Identity string `json:"identity"`
	Name     string `json:"name,omitempty"`
	Count    uint64 `json:"count"`
	LastMS   uint64 `json:"last_ms"`
	Meter    string `json:"meter,omitempty"`
}

// verdictOf returns nil if v is nil, as it is in the nested usage of a key's organization.
func verdictOf(v *adminv1.Verdict) *verdictJSON {
	if v == nil {
		return nil
	}
	out := &verdictJSON{Outcome: cli.EnumName(v.GetOutcome(), "OUTCOME_"), Uncertain: v.GetUncertain(), Causes: []causeJSON{}, Sentences: v.GetSentences()}
	for _, c := range v.GetCauses() {
		out.Causes = append(out.Causes, causeJSON{
			Kind: cli.EnumName(c.GetKind(), "CAUSE_KIND_"), Owner: cli.EnumName(c.GetOwner(), "OWNER_"), HTTPStatus: c.GetHttpStatus(),
			Meter: c.GetMeter(), Limit: c.GetLimit(), Used: c.GetUsed(), Remaining: c.GetRemaining(), PerMS: c.GetPerMs(),
			WaitMS: c.GetWaitMs(), UntilUnix: c.GetUntilUnix(), UntilOffset: c.GetUntilOffset(),
			Shadow: c.GetShadow(), CustomQuota: c.GetCustomQuota(), SkippedByProxies: c.GetSkippedByProxies(),
		})
	}
	return out
}

func denialsOf(all []*adminv1.RecentDenials) (out []denialsJSON) {
	for _, d := range all {
		out = append(out, denialsJSON{cli.EnumName(d.GetOwner(), "OWNER_"), d.GetIdentity(), d.GetName(), d.GetCount(), d.GetLastMs(), d.GetMeter()})
	}
	return out
}

// printVerdict writes the verdict, if there is one, and a blank line. The main sentence isn't wrapped,
// so that the first line is always the whole answer. The others are indented, so that scripts never
// take one for a labeled line.
func printVerdict(w io.Writer, v *verdictJSON) {
	if v == nil || len(v.Sentences) == 0 {
		return
	}
	cli.PrintHeadline(w, v.Sentences[0])
	for _, sentence := range v.Sentences[1:] {
		cli.PrintWrapped(w, "  - ", sentence)
	}
	fmt.Fprintln(w)
}
