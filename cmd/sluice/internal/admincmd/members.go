package admincmd

import (
	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// StatusJSON is a cluster as `status -o json` prints it, named as in the API.
type StatusJSON struct {
	Healthy    bool         `json:"healthy"`
	Agree      bool         `json:"agree"`
	Problems   []string     `json:"problems"` // empty if and only if healthy
	AnsweredBy string       `json:"answered_by"`
	Partitions uint32       `json:"partitions"`
	Held       uint32       `json:"held"`      // partitions, by all members that answered
	Permitted  uint32       `json:"permitted"` // of the held ones, those whose holder may decide
	Members    []memberJSON `json:"members"`
	Former     []formerJSON `json:"former"`          // nodes that were members lately
	Notes      []string     `json:"notes,omitempty"` // what is no problem

	// The entries of Problems and Notes, with their codes.
	ProblemDetails []messageJSON `json:"problem_details,omitempty"`
	NoteDetails    []messageJSON `json:"note_details,omitempty"`

	headline string
	details  string
	joining  bool // see health.Report.Joining
}

// messageJSON is a problem or a note with its code.
type messageJSON struct {
	Code    string `json:"code"`
	Text    string `json:"text"`
	Gateway string `json:"gateway,omitempty"` // that has the problem
}

func messagesJSON(messages []diagnosis.Message) (all []messageJSON) {
	for _, m := range messages {
		all = append(all, messageJSON(m))
	}
	return all
}

// vanished is the state of a former member that did not leave in good order.
const vanished = "vanished"

// formerJSON is a node that is no member any more.
type formerJSON struct {
	Name   string `json:"name"`
	State  string `json:"state"` // left, or vanished
	GRPC   string `json:"grpc_address"`
	GoneMS uint64 `json:"gone_ms"`
	Zone   string `json:"zone,omitempty"`
}

// memberJSON is a member. If error is set the member did not answer, and most other fields are empty.
type memberJSON struct {
	Name        string `json:"name"`
	Error       string `json:"error,omitempty"`
	State       string `json:"state"`
	Version     string `json:"version"`
	Boot        uint64 `json:"boot"`
	UptimeMS    uint64 `json:"uptime_ms"`
	GRPC        string `json:"grpc_address"`
	Peer        string `json:"peer_address"`
	Admin       string `json:"admin_address"`
	View        string `json:"view_id"` // 16 hex digits, as a JSON number cannot hold 64 bits; "": no view
	ViewMembers uint32 `json:"view_members"`
	Policy      string `json:"policy"`
	Keys        uint64 `json:"keys"`
	Owned       uint32 `json:"owned"`
	Held        uint32 `json:"held"`
	Waiting     uint32 `json:"waiting"`
	Copies      uint32 `json:"copies"`
	Uncopied    uint32 `json:"uncopied"`
	Unsent      uint32 `json:"unsent"`
	CopyLagMS   uint32 `json:"copy_lag_ms"`
	Zone        string `json:"zone,omitempty"`

	Problems   []string `json:"problems,omitempty"`    // of this member alone
	PlainPeers []string `json:"plain_peers,omitempty"` // that dial it in plain text though it has a certificate
	XDS        *xdsJSON `json:"xds,omitempty"`

	ClockOffset *clockOffsetJSON  `json:"clock_offset,omitempty"` // nil: it is not known
	Stored      *storedCountsJSON `json:"stored_counts,omitempty"`

	ProblemDetails []messageJSON `json:"problem_details,omitempty"` // Problems with their codes

	stateInWords string
}

// clockOffsetJSON is the range of how far a member's wall clock is ahead of the answering node's.
type clockOffsetJSON struct {
	MinMS int64 `json:"min_ms"`
	MaxMS int64 `json:"max_ms"`
}

// clockOffsetOf returns nil for nil.
func clockOffsetOf(offset *adminv1.ClockOffset) *clockOffsetJSON {
	if offset == nil {
		return nil
	}
	return &clockOffsetJSON{offset.GetMinMs(), offset.GetMaxMs()}
}

// xdsJSON says how a member gets its rules for Envoy by xDS.
type xdsJSON struct {
	Connected   bool   `json:"connected"`
	SinceMS     uint64 `json:"since_ms"` // for how long it has been connected, or not
	Version     string `json:"version"`
	Fingerprint string `json:"fingerprint"` // "": it has no rules
	FromMember  string `json:"from_member,omitempty"`
	Mistake     string `json:"mistake,omitempty"`
	words       string
}

// xdsOf returns x as `status -o json` prints it, nil for nil. It also sets words, the text for people.
func xdsOf(x *adminv1.XdsStatus) *xdsJSON {
	if x == nil {
		return nil
	}
	return &xdsJSON{x.GetConnected(), x.GetSinceMs(), x.GetVersion(), x.GetFingerprint(), x.GetFromMember(), x.GetMistake(), health.XDS(x)}
}

// statusOf returns resp as `status -o json` prints it, with a verdict on the cluster's health. expected is how many
// members there should be; 0 stands for those that the nodes have seen.
func statusOf(resp *adminv1.MembersResponse, expected int) StatusJSON {
	r := health.Of(resp, expected)
	s := StatusJSON{
		Healthy: r.Healthy(), Agree: resp.GetAgree(), Problems: append([]string{}, r.Problems...), AnsweredBy: resp.GetAnsweredBy(),
		Partitions: resp.GetPartitions(), Held: r.Held, Permitted: r.Permitted, Members: []memberJSON{}, Former: []formerJSON{}, Notes: r.Notes,
		ProblemDetails: messagesJSON(r.ProblemDetails), NoteDetails: messagesJSON(r.NoteDetails),
		headline: r.Headline, details: r.Details, joining: r.Joining,
	}
	for _, m := range resp.GetMembers() {
		problems := health.ProblemsOf(m)
		s.Members = append(s.Members, memberJSON{
			Name: m.GetName(), Error: m.GetError(), State: health.State(m), Version: m.GetVersion(),
			Boot: m.GetBoot(), UptimeMS: m.GetUptimeMs(), GRPC: m.GetGrpcAddress(), Peer: m.GetPeerAddress(), Admin: m.GetAdminAddress(),
			View: health.View(m), ViewMembers: m.GetViewMembers(), Policy: m.GetPolicy(), Keys: m.GetKeys(),
			Owned: m.GetOwned(), Held: m.GetHeld(), Waiting: m.GetWaiting(), Copies: m.GetCopies(), Uncopied: m.GetUncopied(),
			Unsent: m.GetUnsent(), CopyLagMS: m.GetCopyLagMs(), Problems: diagnosis.Texts(problems), PlainPeers: m.GetPlainPeers(),
			XDS: xdsOf(m.GetXds()), ClockOffset: clockOffsetOf(m.GetClockOffset()), ProblemDetails: messagesJSON(problems),
			Stored: storedCountsOf(m.GetStoredCounts()), Zone: m.GetZone(), stateInWords: health.StateInWords(m),
		})
	}
	for _, f := range resp.GetFormer() {
		state := vanished
		if f.GetLeft() {
			state = "left"
		}
		s.Former = append(s.Former, formerJSON{Name: f.GetName(), State: state, GRPC: f.GetGrpcAddress(), GoneMS: f.GetGoneMs(), Zone: f.GetZone()})
	}
	return s
}
