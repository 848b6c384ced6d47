package admincmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// KeyJSON is a key as `inspect -o json` prints it, named as in the API.
type KeyJSON struct {
	Identity string `json:"identity"`
	SHA256   string `json:"sha256,omitempty"` // by which the key is listed or looked up
	ownerJSON
	Found      bool            `json:"found"`
	Status     string          `json:"status"`
	Tier       string          `json:"tier,omitempty"`
	Assumed    bool            `json:"tier_assumed"`         // the key's tier is not known, so this is a guess
	Shadow     bool            `json:"shadow,omitempty"`     // the tier's limits deny nothing
	OwnLimits  bool            `json:"own_limits,omitempty"` // the limits are of this key alone
	Partition  uint32          `json:"partition"`
	Holder     string          `json:"holder"`
	Generation string          `json:"generation"`
	Copies     []string        `json:"copies"`
	Permitted  bool            `json:"permitted"`
	Exactness  string          `json:"exactness"`
	Windows    []usageJSON     `json:"windows"`
	History    []admissionJSON `json:"history"`
	Truncated  bool            `json:"history_truncated"`
	HorizonMS  uint32          `json:"horizon_ms"`
	Leases     []leaseJSON     `json:"leases"`
	Concurrent uint32          `json:"concurrent"`
	Tombstones uint32          `json:"tombstones"`
	Reset      *bool           `json:"reset,omitempty"`     // whether there was anything to forget; absent: not asked for
	Forgotten  []string        `json:"forgotten,omitempty"` // see resetJSON

	Meters []meterUsageJSON `json:"meters,omitempty"`

	UnlimitedRuns  bool     `json:"unlimited_runs,omitempty"` // Concurrent is 0 then
	ExcludedMeters []string `json:"excluded_meters,omitempty"`

	LookedUp      bool   `json:"looked_up,omitempty"`
	LookupProblem string `json:"lookup_problem,omitempty"` // why the application's current answer is missing
	MemberOf      string `json:"member_of,omitempty"`      // the id of the key's organization
	MemberOfName  string `json:"member_of_name,omitempty"`

	OrganizationOnly bool `json:"organization_only,omitempty"` // the tier, counts and leases are those of MemberOf

	RenewsOn         uint32 `json:"renews_on,omitempty"` // 0: it has no calendar_month window
	MemberOfRenewsOn uint32 `json:"member_of_renews_on,omitempty"`

	WarmUpMS uint32 `json:"warm_up_ms,omitempty"`

	Database         *databaseJSON `json:"database,omitempty"` // nil: it is not known to differ from what is enforced
	OutdatedNodes    []string      `json:"outdated_nodes,omitempty"`
	ChangeWithinMS   uint32        `json:"change_within_ms,omitempty"`
	DeniedEverywhere bool          `json:"denied_everywhere,omitempty"` // only for a looked-up key
	LookupNotes      []string      `json:"lookup_notes,omitempty"`

	Quota           map[string]uint32 `json:"quota,omitempty"`          // monthly limits from the database
	LimitsUnknown   bool              `json:"limits_unknown,omitempty"` // no tier is known, so the windows have null as limit and remaining
	CountsUnknown   bool              `json:"counts_unknown,omitempty"`
	WindowsComplete bool              `json:"windows_complete,omitempty"`
	UnverifiedFound bool              `json:"unverified_found,omitempty"` // see resetJSON

	MemberOfUsage   *KeyJSON      `json:"member_of_usage,omitempty"`
	UnverifiedUsage *KeyJSON      `json:"unverified_usage,omitempty"`
	RecentDenials   []denialsJSON `json:"recent_denials,omitempty"`
	Verdict         *verdictJSON  `json:"verdict,omitempty"`

	resetLine string // the text for Reset
}

// databaseJSON is what the application returns for a key or an organization.
type databaseJSON struct {
	Status           string `json:"status"`
	Tier             string `json:"tier,omitempty"`
	RenewsOn         uint32 `json:"renews_on,omitempty"`
	MemberOf         string `json:"member_of,omitempty"`
	MemberOfTier     string `json:"member_of_tier,omitempty"`
	MemberOfRenewsOn uint32 `json:"member_of_renews_on,omitempty"`
	OrganizationOnly bool   `json:"organization_only,omitempty"`

	Quota         map[string]uint32 `json:"quota,omitempty"`
	MemberOfQuota map[string]uint32 `json:"member_of_quota,omitempty"`
}

func databaseOf(d *adminv1.DatabaseEntry) *databaseJSON {
	if d == nil {
		return nil
	}
	return &databaseJSON{
		Status: cli.EnumName(d.GetStatus(), "KEY_STATUS_"), Tier: d.GetTier(), RenewsOn: d.GetRenewsOn(), OrganizationOnly: d.GetOrganizationOnly(),
		MemberOf: d.GetMemberOf(), MemberOfTier: d.GetMemberOfTier(), MemberOfRenewsOn: d.GetMemberOfRenewsOn(),
		Quota: d.GetQuota(), MemberOfQuota: d.GetMemberOfQuota(),
	}
}

// meterUsageJSON is how much of one meter a key has used.
type meterUsageJSON struct {
	Name      string      `json:"name"`
	Windows   []usageJSON `json:"windows"` // none: the tier doesn't limit the meter
	Reserved  uint64      `json:"reserved"`
	Truncated bool        `json:"history_truncated"`
}

// usageJSON is how much of one window a key has used.
type usageJSON struct {
	Limit        *uint32 `json:"limit"` // nil: see KeyJSON.LimitsUnknown
	PerMS        uint32  `json:"per_ms"`
	Used         uint64  `json:"used"`
	Remaining    *uint32 `json:"remaining"`
	ResetAfterMS uint32  `json:"reset_after_ms"`
	Calendar     string  `json:"calendar,omitempty"` // "": it is no calendar window
	EndsUnix     int64   `json:"ends_unix,omitempty"`
	EndsOffset   int32   `json:"ends_offset,omitempty"`
	cli.KindJSON
}

// window returns the limit and the period of u. An unknown limit is 0.
func (u *usageJSON) window() limiter.Window {
	w := limiter.Window{Per: health.Period(u.PerMS, u.Calendar)}
	if u.Limit != nil {
		w.Limit = *u.Limit
	}
	return w
}

func usageOf(w *adminv1.Window) usageJSON {
	return usageJSON{
		new(w.GetLimit()), w.GetPerMs(), w.GetUsed(), new(w.GetRemaining()), w.GetResetAfterMs(),
		w.GetCalendar(), w.GetEndsUnix(), w.GetEndsOffset(), cli.KindToJSON(health.KindOf(w)),
	}
}

// admissionJSON is an entry of a key's history: units that were admitted together.
type admissionJSON struct {
	AgeMS uint32 `json:"age_ms"`
	Units uint32 `json:"units"`
}

// leaseJSON is a run that holds a slot of a key, or a reservation of units.
type leaseJSON struct {
	Identity    string `json:"identity,omitempty"` // of the key, in lists of several keys
	ownerJSON          // the same
	RunID       string `json:"run_id"`
	TaskID      string `json:"task_id"`
	RequestID   string `json:"request_id"`
	Tier        string `json:"tier"`
	AgeMS       uint64 `json:"age_ms"`
	ExpiresInMS uint32 `json:"expires_in_ms"`
	Holder      string `json:"holder"`
	RequestCost uint32 `json:"request_cost"`
	WithoutSlot bool   `json:"without_slot"`
}

// leaseOf returns a lease as -o json prints it where the key is known.
func leaseOf(l *adminv1.Lease) leaseJSON {
	return leaseJSON{
		RunID: l.GetRunId(), TaskID: l.GetTaskId(), RequestID: l.GetRequestId(), Tier: l.GetTier(), AgeMS: l.GetAgeMs(),
		ExpiresInMS: l.GetExpiresInMs(), Holder: l.GetHolder(), RequestCost: l.GetRequestCost(), WithoutSlot: l.GetWithoutSlot(),
	}
}

// keyOf returns an answer of the node as `inspect -o json` prints it. Empty lists are [] there, not null.
func keyOf(resp *adminv1.InspectResponse) KeyJSON {
	at := resp.GetPlacement()
	out := KeyJSON{
		Identity: resp.GetIdentity(), Found: resp.GetFound(), Status: cli.EnumName(resp.GetStatus(), "KEY_STATUS_"), Tier: resp.GetTier(), Assumed: resp.GetTierAssumed(),
		SHA256: resp.GetSha256(), ownerJSON: ownerOf(resp), Shadow: resp.GetShadow(), OwnLimits: resp.GetOwnLimits(),
		Partition: at.GetPartition(), Holder: at.GetHolder(), Generation: at.GetGeneration(),
		Copies: append([]string{}, at.GetCopies()...), Permitted: at.GetPermitted(),
		Exactness: cli.EnumName(resp.GetExactness(), "EXACTNESS_"), HorizonMS: resp.GetHorizonMs(), Truncated: resp.GetHistoryTruncated(),
		Concurrent: resp.GetConcurrent(), Tombstones: resp.GetTombstones(),
		UnlimitedRuns: resp.GetUnlimitedRuns(), ExcludedMeters: resp.GetExcludedMeters(),
		Windows: []usageJSON{}, History: []admissionJSON{}, Leases: []leaseJSON{},
		LookedUp: resp.GetLookedUp(), LookupProblem: resp.GetLookupProblem(), MemberOf: resp.GetMemberOf(), MemberOfName: resp.GetMemberOfName(),
		RenewsOn: resp.GetRenewsOn(), MemberOfRenewsOn: resp.GetMemberOfRenewsOn(), WarmUpMS: resp.GetWarmUpMs(),
		OrganizationOnly: resp.GetOrganizationOnly(), Database: databaseOf(resp.GetDatabase()), OutdatedNodes: resp.GetOutdatedNodes(),
		ChangeWithinMS: resp.GetChangeWithinMs(), DeniedEverywhere: resp.GetDeniedEverywhere(), LookupNotes: resp.GetLookupNotes(),
		Quota: resp.GetQuota(), CountsUnknown: resp.GetCountsUnknown(), WindowsComplete: resp.GetWindowsComplete(),
		RecentDenials: denialsOf(resp.GetRecentDenials()), Verdict: verdictOf(resp.GetVerdict()),
	}
	if usage := resp.GetMemberOfUsage(); usage != nil {
		out.MemberOfUsage = new(keyOf(usage))
	}
	if usage := resp.GetUnverifiedUsage(); usage != nil {
		out.UnverifiedUsage = new(keyOf(usage))
	}
	for _, w := range resp.GetWindows() {
		out.Windows = append(out.Windows, usageOf(w))
	}
	for _, m := range resp.GetMeters() {
		meter := meterUsageJSON{m.GetName(), []usageJSON{}, m.GetReserved(), m.GetHistoryTruncated()}
		for _, w := range m.GetWindows() {
			meter.Windows = append(meter.Windows, usageOf(w))
		}
		out.Meters = append(out.Meters, meter)
	}
	out.addPeriods(resp.GetPeriods(), time.Now())
	for _, a := range resp.GetHistory() {
		out.History = append(out.History, admissionJSON{a.GetAgeMs(), a.GetUnits()})
	}
	for _, l := range resp.GetLeases() {
		out.Leases = append(out.Leases, leaseOf(l))
	}
	return out
}

// hasUnlimitedRequests reports whether the tier is known, and has no limit for requests.
func (k *KeyJSON) hasUnlimitedRequests() bool { return k.Tier != "" && len(k.Windows) == 0 }

// span returns the time that the drawing of the history covers, in milliseconds: the longest sliding window of the
// tier, or the whole history if there is none.
func (k *KeyJSON) span() uint32 {
	var longest uint32
	for _, w := range k.Windows {
		if w.Calendar == "" {
			longest = max(longest, w.PerMS)
		}
	}
	if longest == 0 {
		return k.HorizonMS
	}
	return longest
}

const (
	historySlices = 12 // rows in the drawing of the history
	barWidth      = 40 // characters of the longest bar
)

// printHistory draws when units were admitted to the key: one bar for each of historySlices equal parts of its span,
// the oldest first. If no units were admitted in that span, it says so, unless the tier has a calendar window.
// Meters are not drawn.
func printHistory(w io.Writer, k KeyJSON) {
	span := k.span()
	var units [historySlices]uint64 // the oldest first
	var total, most uint64
	for _, a := range k.History {
		if a.AgeMS >= span {
			continue // no window of the tier counts it
		}
		i := historySlices - 1 - uint64(a.AgeMS)*historySlices/uint64(span)
		units[i] += uint64(a.Units)
		most = max(most, units[i])
		total += uint64(a.Units)
	}
	if total == 0 && k.hasUnlimitedRequests() {
		return
	}
	if total == 0 && slices.ContainsFunc(k.Windows, func(u usageJSON) bool { return u.Calendar != "" }) {
		return // a calendar window may count units that the history lacks
	}
	if total == 0 {
		fmt.Fprintln(w, "\nhistory: no requests are counted")
		return
	}
	fmt.Fprintf(w, "\nhistory: %d unit%s allowed in the last %v%s\n", total, cli.TextUnless(total == 1, "s"), limiter.FormatPeriod(cli.Millis(span)),
		cli.TextUnless(!k.Truncated, fmt.Sprintf(" (only the newest %d entries are shown)", len(k.History))))
	label := func(i int) string { // when the slice begins
		return "-" + health.Wait((cli.Millis(span) * time.Duration(historySlices-i) / historySlices).Round(time.Millisecond))
	}
	width := 0
	for i := range historySlices {
		width = max(width, len(label(i)))
	}
	for i, n := range units {
		bar := strings.Repeat("█", int((n*barWidth+most-1)/most))
		line := fmt.Sprintf("  %*s  %-*s  %d", width, label(i), barWidth, bar, n)
		fmt.Fprintln(w, line)
	}
}
