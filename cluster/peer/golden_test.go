package peer

import (
	"context"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// A goldenFile is a message as testdata has it: what today's nodes send.
type goldenFile struct {
	bytes []byte
	is    proto.Message // empty, of the message's type
}

// deterministic returns m encoded, in the same way each time.
func deterministic(t *testing.T, m proto.Message) []byte {
	t.Helper()
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// goldenFiles returns each kind of message that nodes send each other, by the name of its file.
func goldenFiles(t *testing.T) map[string]goldenFile {
	t.Helper()
	opens := new(Transport)
	opens.Name, opens.Cluster, opens.boot, opens.nodes = "n1", 0x3344, 0x1122, map[string]*node{"n2": {boot: 0x5566}}
	hello, able := opens.newHello("n2"), opens.newHello("n2")
	hello.Release, hello.Abilities = "", nil // these change with the releases, and have files of their own
	able.Release, able.Abilities = "", []string{"one", "two"}
	frame := appendFrame(nil, goldenFrame())
	at := ownership.Position{Gen: gen(), Seq: 300}
	copying := appendBatch(nil, goldenBatch())
	closed := appendBatch(nil, &ownership.ReplicationBatch{Snapshots: []ownership.Snapshot{{Partition: 3, Position: at, State: []byte("st"), ClosedFor: time.Minute}}})
	patient := appendBatch(nil, &ownership.ReplicationBatch{Acks: []ownership.Ack{{Partition: 3, Position: at}}, DelayAcks: true})
	epoch := appendFrame(nil, &ownership.Frame{Commits: []ownership.HandoffCommit{{Partition: 3, Position: at, Epoch: 7}}})
	checks := appendFrame(nil, &ownership.Frame{Commits: []ownership.HandoffCommit{
		{Partition: 3, Position: at, Checks: []limiter.RecentCheck{{Hash: limiter.RunHashOf(1, 2), Age: time.Second}}},
	}})
	deaf := appendFrame(nil, &ownership.Frame{ReceivesNothing: true, Heartbeat: &ownership.Heartbeat{View: 0xabcdef, TooFewMembers: true, EnoughMembers: true}})
	histories := appendFrame(nil, historiesFrame())
	stored := appendFrame(nil, storedFrame())
	offers := appendFrame(nil, offersFrame())
	restored := appendBatch(nil, &ownership.ReplicationBatch{Snapshots: []ownership.Snapshot{{Partition: 3, Position: at, State: []byte("st"), Restored: 2000}}})
	files := map[string]goldenFile{
		"post":                {withHello(envelopeOf([]byte("one"), []byte("two"))), new(peerv1.Envelope)},
		"probe_request":       {goldenProbe(), new(peerv1.ProbeRequest)},
		"probe_response":      {encoded(&peerv1.ProbeResponse{SentAt: 9}), new(peerv1.ProbeResponse)},
		"frame":               {frame, new(peerv1.Frame)},
		"frame_epoch":         {epoch, new(peerv1.Frame)},
		"frame_checks":        {checks, new(peerv1.Frame)},
		"frame_costs":         {appendFrame(nil, costsFrame()), new(peerv1.Frame)},
		"frame_deaf":          {deaf, new(peerv1.Frame)},
		"frame_histories":     {histories, new(peerv1.Frame)},
		"frame_idle":          {appendFrame(nil, idleFrame()), new(peerv1.Frame)},
		"frame_stored":        {stored, new(peerv1.Frame)},
		"frame_offers":        {offers, new(peerv1.Frame)},
		"frame_overlap":       {appendFrame(nil, overlapFrame()), new(peerv1.Frame)},
		"copying_unlisted":    {appendBatch(nil, unlistedBatch()), new(peerv1.ReplicationBatch)},
		"copying_restored":    {restored, new(peerv1.ReplicationBatch)},
		"copying":             {copying, new(peerv1.ReplicationBatch)},
		"copying_closed":      {closed, new(peerv1.ReplicationBatch)},
		"copying_patient":     {patient, new(peerv1.ReplicationBatch)},
		"forward_request":     {goldenRequest(), new(peerv1.ForwardRequest)},
		"forward_traces":      {requestOf(tracedCalls()), new(peerv1.ForwardRequest)},
		"forward_response":    {goldenResponse(), new(peerv1.ForwardResponse)},
		"forward_costs":       {requestOf(costedCalls), new(peerv1.ForwardRequest)},
		"forward_meters":      {requestOf(meteredCalls), new(peerv1.ForwardRequest)},
		"forward_metered":     {appendAnswer(nil, callID{id: 1, kind: Acquire}, &meteredAnswer), new(peerv1.ForwardResponse)},
		"forward_minimums":    {requestOf(fittedCalls), new(peerv1.ForwardRequest)},
		"forward_fitted":      {appendAnswer(nil, callID{id: 1, kind: Acquire}, &fittedAnswer), new(peerv1.ForwardResponse)},
		"forward_overload":    {appendAnswer(nil, callID{id: 1, kind: Check}, &Answer{Err: ErrOverloaded}), new(peerv1.ForwardResponse)},
		"forward_kept":        {appendKept(requestOf(lastCalls), goldenKept), new(peerv1.ForwardRequest)},
		"forward_provisional": {appendAnswer(nil, callID{1, Check}, &provisionalAnswer), new(peerv1.ForwardResponse)},
		"forward_estimates":   {requestOf(estimatedCalls), new(peerv1.ForwardRequest)},
		"forward_sponsored":   {requestOf(sponsoredCalls), new(peerv1.ForwardRequest)},
		"forward_secondary":   {requestOf(secondaryCalls), new(peerv1.ForwardRequest)},
		"forward_early_retry": {appendAnswer(nil, callID{1, Check}, &earlyAnswer), new(peerv1.ForwardResponse)},
		"forward_reports":     {requestOf(reportCalls), new(peerv1.ForwardRequest)},
		"forward_calendar": {appendAnswer(nil, callID{id: 1, kind: Check}, &Answer{
			Decision: limiter.Decision{ResetDate: 20850},
			Windows:  []limiter.WindowState{{Limit: 5, Per: limiter.CalendarMonth, End: 20850}},
		}), new(peerv1.ForwardResponse)},
		"forward_kinds": {appendAnswer(nil, callID{id: 1, kind: Check}, &Answer{
			Decision: limiter.Decision{ResetAt: limiter.Boundary{Unix: 1_800_000_900}, FixedReset: true},
			Windows: []limiter.WindowState{
				{Kind: limiter.Kind{Refill: limiter.Rate{Units: 2, Per: time.Second}}}, {Kind: limiter.Kind{Fixed: true}},
				{End: 20850, EndAt: limiter.Boundary{Unix: 1_801_468_800, Offset: -28800}},
			},
		}), new(peerv1.ForwardResponse)},
		"forward_warm_up": {appendAnswer(nil, callID{id: 1, kind: Check}, &Answer{
			Windows: []limiter.WindowState{{WarmUp: time.Minute}},
		}), new(peerv1.ForwardResponse)},
		"forward_reported": {appendAnswer(nil, callID{id: 1, kind: Check}, &Answer{ReportExpected: true}), new(peerv1.ForwardResponse)},
		"forward_tracked":  {appendAnswer(nil, callID{id: 1, kind: Check}, &Answer{ReportTracked: true}), new(peerv1.ForwardResponse)},
		"forward_groups":   {requestOf(groupedCalls), new(peerv1.ForwardRequest)},
		"forward_settled":  {costedResponse(), new(peerv1.ForwardResponse)},
		"frames_request":   {deterministic(t, &peerv1.FramesRequest{Hello: hello}), new(peerv1.FramesRequest)},
		"frames_able":      {deterministic(t, &peerv1.FramesRequest{Hello: able}), new(peerv1.FramesRequest)},
		"frames_release":   {deterministic(t, &peerv1.FramesRequest{Hello: &peerv1.Hello{Release: "0.4.0"}}), new(peerv1.FramesRequest)},
		"frames_response":  {withHello(envelopeOf(frame)), new(peerv1.FramesResponse)},
		"copies_request":   {deterministic(t, &peerv1.CopiesRequest{Hello: hello}), new(peerv1.CopiesRequest)},
		"copies_response":  {withHello(envelopeOf(copying)), new(peerv1.CopiesResponse)},
	}
	for name, m := range operatorMessages(t) {
		files[name] = goldenFile{deterministic(t, m), m.ProtoReflect().New().Interface()}
	}
	return files
}

// operators is a Handler with an answer to each question of an operator.
type operators struct{ Handler }

func (operators) Status() NodeStatus {
	return NodeStatus{
		Name: "n1", Boot: 0x1122, Version: "v1", State: Serving, GRPC: "a:1", Peer: "a:2", Admin: "a:3", Uptime: time.Hour, View: 0xabc, Members: 3,
		Policy: "p", Keys: 4, Owned: 5, Held: 6, Waiting: 7, Copies: 8, Uncopied: 9, Unsent: 10, CopyLag: time.Millisecond,
	}
}

func (operators) Inspect(context.Context, limiter.Key, string) (KeyStatus, error) {
	const now = limiter.Instant(time.Hour)
	return KeyStatus{
		Node: "n1", Partition: 9, Generation: "5 of n1", Copies: []string{"n2"}, Permitted: true, Exactness: limiter.Recovering, Found: true,
		State: limiter.KeyState{
			History: []limiter.Entry{{At: now.Add(-time.Second), Units: 3}}, Horizon: time.Minute, Tombstones: 2,
			Leases: []limiter.Lease{{
				Run: limiter.RunHashOf(1, 2), RunID: "r", TaskID: "t", RequestID: "q", Tier: "free", Nonce: 6,
				Acquired: now.Add(-time.Second), Expiry: now.Add(time.Second),
			}},
		},
		Age: now.Sub,
	}, nil
}

func (operators) Leases(context.Context, *limiter.Key, int) ([]LeaseStatus, bool, error) {
	return []LeaseStatus{{Node: "n1", Key: goldenKey, RunID: "r", TaskID: "t", RequestID: "q", Tier: "free", Age: time.Second, Left: time.Minute}}, true, nil
}

func (operators) Find(Query) []FoundKey { return []FoundKey{{Key: goldenKey, SHA256: [32]byte{1, 2}}} }

// lookingUp is a node that looks up keys, and whose application is down.
type lookingUp struct{ Handler }

func (lookingUp) Status() NodeStatus { return NodeStatus{Name: "n1", LookupsFailing: true} }

func (lookingUp) Find(q Query) []FoundKey {
	answer := &CachedAnswer{Account{"CI", "=60/1m", "active", limiter.Quota{}}, "org_17", Account{"Acme", "company", "suspended", limiter.Quota{}}, time.Second, false}
	return []FoundKey{{Key: q.Name, SHA256: q.Hashes[0], Answer: answer}}
}

// sharing is a node that has cached a key without limits of its own.
type sharing struct{ Handler }

func (sharing) Find(q Query) []FoundKey {
	account := Account{Tier: "company", Status: "active"}
	answer := &CachedAnswer{Key: account, OrganizationID: "org_17", Organization: account, OrganizationOnly: true}
	return []FoundKey{{Key: goldenKey, SHA256: q.MembersOf[0], Answer: answer}}
}

func (operators) Limited(Measure, int) LimitedKeys {
	key := LimitedKey{ID: goldenKey.ID, SHA256: [32]byte{1, 2}, Tier: "free", Count: 11, Missing: 12, Since: time.Hour}
	return LimitedKeys{Over: time.Minute, Unseen: 13, Keys: []LimitedKey{key}}
}

func (operators) Reset(context.Context, limiter.Key) (bool, error) { return true, nil }

// troubled is a node whose status has what was added to the first version of the protocol.
type troubled struct{ Handler }

func (troubled) Status() NodeStatus {
	return NodeStatus{Name: "n1", Problems: []string{"its table is full"}, Former: []Former{{Name: "n2", GRPC: "b:1", Gone: time.Minute, Left: true}}}
}

// secured is a node that others dial in plain text though it has a certificate.
type secured struct{ Handler }

func (secured) Status() NodeStatus { return NodeStatus{Name: "n1", PlainPeers: []string{"n2"}} }

// reloaded is a node that has replaced its policy.
type reloaded struct{ Handler }

func (reloaded) Status() NodeStatus { return NodeStatus{Name: "n1", PolicyAge: time.Minute} }

// noted is a node that operators should know something about.
type noted struct{ Handler }

func (noted) Status() NodeStatus {
	return NodeStatus{Name: "n1", Notes: []string{"callers speak plain text"}}
}

// coded is a node whose problems and notes have codes.
type coded struct{ Handler }

func (coded) Status() NodeStatus {
	return NodeStatus{
		Name:           "n1",
		ProblemDetails: []diagnosis.Message{{Code: "feed_stopped", Text: "no changes", Gateway: "g:1"}},
		NoteDetails:    []diagnosis.Message{diagnosis.PlainText.Message("no TLS")},
	}
}

// monthly is a node whose policy has calendar windows.
type monthly struct{ Handler }

func (monthly) Status() NodeStatus {
	return NodeStatus{Name: "n1", CalendarWindows: true, Wall: time.UnixMilli(1_800_000_000_123)}
}

// restored is a node that has started from its data directory.
type restored struct{ Handler }

func (restored) Status() NodeStatus {
	at := time.UnixMilli(1_800_000_000_123)
	return NodeStatus{Name: "n1", Stored: &StoredCounts{AsOf: at, Partitions: 340, Active: map[string]time.Time{"n2": at.Add(-time.Second)}}}
}

// damaged is a node that has started from incomplete files.
type damaged struct{ Handler }

func (damaged) Status() NodeStatus {
	return NodeStatus{Name: "n1", Stored: &StoredCounts{AsOf: time.UnixMilli(1_800_000_000_123), Damaged: true}}
}

// following is a node that gets rules by xDS.
type following struct{ Handler }

func (following) Status() NodeStatus {
	return NodeStatus{Name: "n1", XDS: &XDSStatus{Connected: true, Since: time.Minute, Version: "7", Fingerprint: "f", FromMember: "n2", Mistake: "no unit"}}
}

// reserving is a node that has a reservation.
type reserving struct{ Handler }

func (reserving) Leases(context.Context, *limiter.Key, int) ([]LeaseStatus, bool, error) {
	return []LeaseStatus{{Node: "n1", Key: goldenKey, RunID: "r", Units: 14, NoSlot: true}}, false, nil
}

func (reserving) Inspect(context.Context, limiter.Key, string) (KeyStatus, error) {
	return KeyStatus{Found: true, State: limiter.KeyState{Reserved: 17}, Age: limiter.Instant(0).Sub}, nil
}

// busy is a node that counts a sample of its requests.
type busy struct{ Handler }

func (busy) Limited(Measure, int) LimitedKeys {
	return LimitedKeys{Sampled: true, Keys: []LimitedKey{{ID: goldenKey.ID, Partition: 15, TierRef: "free", Count: 16}}}
}

// timed is a node that says when it last counted a key.
type timed struct{ Handler }

func (timed) Limited(Measure, int) LimitedKeys {
	return LimitedKeys{Keys: []LimitedKey{{ID: goldenKey.ID, TierRef: "free", Count: 16, Last: time.Second}}}
}

// negotiated is a node that knows a customer with a quota.
type negotiated struct{ Handler }

func goldenQuota() limiter.Quota { return quotaOf("requests=150000,tokens=9") }

func (negotiated) Status() NodeStatus { return NodeStatus{Name: "n1", AppliesQuotas: true} }

func (negotiated) Find(Query) []FoundKey {
	return []FoundKey{{Key: goldenKey, Answer: &CachedAnswer{Key: Account{Tier: "pro", Status: "active", Quota: goldenQuota()}}}}
}

func (negotiated) Limited(Measure, int) LimitedKeys {
	return LimitedKeys{Keys: []LimitedKey{{ID: goldenKey.ID, TierRef: "pro", Quota: goldenQuota()}}}
}

// operatorMessages returns the requests of operators and the answers to them, by the names of their files.
func operatorMessages(t *testing.T) map[string]proto.Message {
	t.Helper()
	s := &service{transport: &Transport{Handler: operators{}}}
	key := keyToProto(goldenKey)
	inspect, leases, reset := &peerv1.InspectRequest{Key: key, Tier: "free"}, &peerv1.LeasesRequest{Key: key, Most: 7}, &peerv1.ResetRequest{Key: key}
	all := map[string]proto.Message{"status_request": new(peerv1.StatusRequest), "inspect_request": inspect, "leases_request": leases, "reset_request": reset}
	answer := func(name string, m proto.Message, err error) {
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		all[name] = m
	}
	ctx := t.Context()
	status, err := s.Status(ctx, new(peerv1.StatusRequest))
	answer("status_response", status, err)
	inspected, err := s.Inspect(ctx, inspect)
	answer("inspect_response", inspected, err)
	listed, err := s.Leases(ctx, leases)
	answer("leases_response", listed, err)
	forgot, err := s.Reset(ctx, reset)
	answer("reset_response", forgot, err)
	limited := &peerv1.LimitedRequest{Most: 7}
	all["limited_request"] = limited
	denied, err := s.Limited(ctx, limited)
	answer("limited_response", denied, err)
	forget := &peerv1.ForgetRequest{Name: "n2"}
	all["forget_request"] = forget
	s.transport.ForgetMember = func(string) (bool, error) { return true, nil }
	forgotten, err := s.Forget(ctx, forget)
	answer("forget_response", forgotten, err)
	find, requests := &peerv1.FindRequest{Prefix: "0102", Keys: []*peerv1.Key{key}}, &peerv1.LimitedRequest{Most: 7, Requests: true}
	all["find_request"], all["requests_request"] = find, requests
	found, err := s.Find(ctx, find)
	answer("find_response", found, err)
	s = &service{transport: &Transport{Handler: lookingUp{}}}
	find = queryToProto(Query{SearchCache: true, Name: goldenKey, Hashes: [][32]byte{{1, 2}}})
	all["find_cached_request"] = find
	found, err = s.Find(ctx, find)
	answer("find_cached_response", found, err)
	status, err = s.Status(ctx, new(peerv1.StatusRequest))
	answer("status_lookups_failing", status, err)
	s = &service{transport: &Transport{Handler: sharing{}}}
	find = queryToProto(Query{MembersOf: [][32]byte{{1, 2}}})
	all["find_members_request"] = find
	found, err = s.Find(ctx, find)
	answer("find_members_response", found, err)
	s = &service{transport: &Transport{Handler: busy{}}}
	counted, err := s.Limited(ctx, requests)
	answer("requests_response", counted, err)
	s = &service{transport: &Transport{Handler: timed{}}}
	counted, err = s.Limited(ctx, requests)
	answer("requests_timed", counted, err)
	s = &service{transport: &Transport{Handler: negotiated{}}}
	counted, err = s.Limited(ctx, requests)
	answer("requests_quota", counted, err)
	found, err = s.Find(ctx, find)
	answer("find_quota", found, err)
	status, err = s.Status(ctx, new(peerv1.StatusRequest))
	answer("status_quotas", status, err)
	forwarded := new(peerv1.ForwardRequest)
	err = proto.Unmarshal(appendCall(nil, 1, &Call{Kind: Check, Key: goldenKey, Tier: "pro", Quota: goldenQuota()}, time.Second), forwarded)
	answer("request_quota", forwarded, err)
	forwarded = new(peerv1.ForwardRequest)
	err = proto.Unmarshal(appendCall(nil, 1, &Call{Kind: Acquire, Key: goldenKey, Tier: "trial", RunID: "r", Uncounted: true}, time.Second), forwarded)
	answer("request_uncounted", forwarded, err)
	forwarded = new(peerv1.ForwardRequest)
	err = proto.Unmarshal(appendCall(nil, 1, &Call{Kind: Check, Key: goldenKey, Tier: "pro", CheckID: limiter.CheckIDOf(1, 2)}, time.Second), forwarded)
	answer("request_check_id", forwarded, err)
	repeated := new(peerv1.ForwardResponse)
	err = proto.Unmarshal(appendAnswer(nil, callID{1, Check}, &Answer{Decision: limiter.Decision{Allowed: true, Repeat: true}}), repeated)
	answer("response_repeat", repeated, err)
	wouldDeny := &peerv1.LimitedRequest{Most: 7, WouldDeny: true}
	all["would_deny_request"] = wouldDeny
	counted, err = s.Limited(ctx, wouldDeny)
	answer("would_deny_response", counted, err)
	s = &service{transport: &Transport{Handler: restored{}}}
	status, err = s.Status(ctx, new(peerv1.StatusRequest))
	answer("status_restored", status, err)
	s = &service{transport: &Transport{Handler: damaged{}}}
	status, err = s.Status(ctx, new(peerv1.StatusRequest))
	answer("status_damaged", status, err)
	s = &service{transport: &Transport{Handler: troubled{}}}
	status, err = s.Status(ctx, new(peerv1.StatusRequest))
	answer("status_troubled", status, err)
	s = &service{transport: &Transport{Handler: secured{}}}
	status, err = s.Status(ctx, new(peerv1.StatusRequest))
	answer("status_secured", status, err)
	s = &service{transport: &Transport{Handler: reloaded{}}}
	status, err = s.Status(ctx, new(peerv1.StatusRequest))
	answer("status_reloaded", status, err)
	s = &service{transport: &Transport{Handler: monthly{}}}
	status, err = s.Status(ctx, new(peerv1.StatusRequest))
	answer("status_calendar", status, err)
	s = &service{transport: &Transport{Handler: noted{}}}
	status, err = s.Status(ctx, new(peerv1.StatusRequest))
	answer("status_noted", status, err)
	s = &service{transport: &Transport{Handler: coded{}}}
	status, err = s.Status(ctx, new(peerv1.StatusRequest))
	answer("status_coded", status, err)
	s = &service{transport: &Transport{Handler: reserving{}}}
	listed, err = s.Leases(ctx, leases)
	answer("leases_reserved", listed, err)
	inspected, err = s.Inspect(ctx, inspect)
	answer("inspect_reserved", inspected, err)
	s = &service{transport: &Transport{Handler: following{}, OwnEnvoyRules: func(id string) []byte { return []byte("rules of " + id) }}}
	status, err = s.Status(ctx, new(peerv1.StatusRequest))
	answer("status_xds", status, err)
	wanted := &peerv1.EnvoyRulesRequest{NodeId: "envoy-ratelimit"}
	all["envoy_rules_request"] = wanted
	rules, err := s.EnvoyRules(ctx, wanted)
	answer("envoy_rules_response", rules, err)
	return all
}

// Nodes of different versions talk to each other, so bytes that one version has sent must keep their meaning. A
// golden file changes only when a field is deleted and its number reserved. What is added to the
// protocol gets a file of its own, which -update writes.
func TestGoldenMessagesStayAsTheyAre(t *testing.T) {
	for name, golden := range goldenFiles(t) {
		file := filepath.Join("testdata", name+".hex")
		if _, err := os.Stat(file); *update && os.IsNotExist(err) {
			if err := os.WriteFile(file, []byte(hex.Dump(golden.bytes)), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if hex.Dump(golden.bytes) != string(want) {
			t.Errorf("%s has changed:\n%s", name, hex.Dump(golden.bytes))
		}
	}
}

// The previous release still sends some fields that were deleted. Apart from those, its messages must
// mean the same as today's.
func TestDeletedFieldsAreIgnored(t *testing.T) {
	files, err := filepath.Glob(filepath.Join("testdata", previousRelease, "*.hex"))
	if err != nil || len(files) == 0 {
		t.Fatalf("there are no messages of %s: %v", previousRelease, err)
	}
	today := goldenFiles(t)
	for _, file := range files {
		golden := today[strings.TrimSuffix(filepath.Base(file), ".hex")]
		got, want := proto.Clone(golden.is), proto.Clone(golden.is)
		err := errors.Join(proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(readHexDump(t, file), got), proto.Unmarshal(golden.bytes, want))
		if err != nil || !proto.Equal(got, want) {
			t.Errorf("%s is read as %v, want %v: %v", file, got, want, err)
		}
	}
}

// readHexDump returns the bytes in a file that hex.Dump has formatted.
func readHexDump(t *testing.T, file string) []byte {
	t.Helper()
	dump, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var digits []string
	for line := range strings.Lines(string(dump)) {
		columns, _, _ := strings.Cut(line, "|")
		digits = append(digits, strings.Fields(columns)[1:]...) // without the offset
	}
	b, err := hex.DecodeString(strings.Join(digits, ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Each message, field and enum value in peer.proto must be in a golden file.
func TestGoldenMessagesHaveEverything(t *testing.T) {
	seen := map[protoreflect.FullName]bool{}
	for name, golden := range goldenFiles(t) {
		m := proto.Clone(golden.is)
		if err := proto.Unmarshal(golden.bytes, m); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		collectNames(m.ProtoReflect(), seen)
	}
	var greeting peerv1.Greeting // has no file, as it is a part of other messages
	if err := proto.Unmarshal(goldenRequest(), &greeting); err != nil {
		t.Fatal(err)
	}
	collectNames(greeting.ProtoReflect(), seen)
	var missing []string
	note := func(d protoreflect.Descriptor) {
		if !seen[d.FullName()] {
			missing = append(missing, string(d.FullName()))
		}
	}
	all := peerv1.File_sluice_peer_v1_peer_proto
	for i := range all.Messages().Len() {
		m := all.Messages().Get(i)
		note(m)
		for j := range m.Fields().Len() {
			note(m.Fields().Get(j))
		}
	}
	for i := range all.Enums().Len() {
		values := all.Enums().Get(i).Values()
		for j := range values.Len() {
			if values.Get(j).Number() != 0 {
				note(values.Get(j))
			}
		}
	}
	if len(missing) > 0 {
		t.Errorf("no golden message has %s", strings.Join(missing, ", "))
	}
}

// collectNames adds the names of all messages, fields and enum values in m to seen.
func collectNames(m protoreflect.Message, seen map[protoreflect.FullName]bool) {
	seen[m.Descriptor().FullName()] = true
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		seen[f.FullName()] = true
		if f.IsMap() { // of scalars, which have no names
			return true
		}
		each := []protoreflect.Value{v}
		if f.IsList() {
			each = nil
			for i := range v.List().Len() {
				each = append(each, v.List().Get(i))
			}
		}
		for _, v := range each {
			switch f.Kind() {
			case protoreflect.MessageKind:
				collectNames(v.Message(), seen)
			case protoreflect.EnumKind:
				if d := f.Enum().Values().ByNumber(v.Enum()); d != nil {
					seen[d.FullName()] = true
				}
			}
		}
		return true
	})
}

// Golden messages are decoded as they were meant.
func TestGoldenMessagesAreUnderstood(t *testing.T) {

	if f, err := decodeFrame(goldenBytes(t, "frame")); err != nil || !reflect.DeepEqual(f, goldenFrame()) {
		t.Errorf("frame: %+v, %v", f, err)
	}
	if f, err := decodeFrame(goldenBytes(t, "frame_histories")); err != nil || !reflect.DeepEqual(f, historiesFrame()) {
		t.Errorf("frame_histories: %+v, %v", f, err)
	}
	if f, err := decodeFrame(goldenBytes(t, "frame_stored")); err != nil || !reflect.DeepEqual(f, storedFrame()) {
		t.Errorf("frame_stored: %+v, %v", f, err)
	}
	if f, err := decodeFrame(goldenBytes(t, "frame_costs")); err != nil || !reflect.DeepEqual(f, costsFrame()) {
		t.Errorf("frame_costs is read as %+v, %v", f, err)
	}
	if f, err := decodeFrame(goldenBytes(t, "frame_idle")); err != nil || !reflect.DeepEqual(f, idleFrame()) {
		t.Errorf("frame_idle is read as %+v, %v", f, err)
	}
	if f, err := decodeFrame(goldenBytes(t, "frame_offers")); err != nil || !reflect.DeepEqual(f, offersFrame()) {
		t.Errorf("frame_offers: %+v, %v", f, err)
	}
	if f, err := decodeFrame(goldenBytes(t, "frame_overlap")); err != nil || !reflect.DeepEqual(f, overlapFrame()) {
		t.Errorf("frame_overlap: %+v, %v", f, err)
	}
	if c, err := decodeBatch(goldenBytes(t, "copying_unlisted")); err != nil || !reflect.DeepEqual(c, unlistedBatch()) {
		t.Errorf("copying_unlisted: %+v, %v", c, err)
	}
	if c, err := decodeBatch(goldenBytes(t, "copying_restored")); err != nil || c.Snapshots[0].Restored != 2000 {
		t.Errorf("copying_restored: %+v, %v", c, err)
	}
	if c, err := decodeBatch(goldenBytes(t, "copying")); err != nil || !reflect.DeepEqual(c, goldenBatch()) {
		t.Errorf("copying: %+v, %v", c, err)
	}
	if c, err := decodeBatch(goldenBytes(t, "copying_closed")); err != nil || c.Snapshots[0].ClosedFor != time.Minute {
		t.Errorf("copying_closed: %+v, %v", c, err)
	}
	for _, name := range []string{"frames_response", "copies_response"} {
		var e envelope
		hello, _, err := decodeHello(goldenBytes(t, name))
		if err = errors.Join(err, e.UnmarshalVTUnsafe(goldenBytes(t, name))); err != nil || !proto.Equal(hello, goldenHello) ||
			len(e.Messages) != 1 || string(e.Chunk.GetData()) != "part" || !e.Chunk.GetLast() {
			t.Errorf("%s: %+v, %v", name, &e, err)
		}
	}
}

var goldenHello = &peerv1.Hello{Protocol: 1, Name: "n1", Boot: 0x1122, Cluster: 0x3344, To: "n2", Seen: 0x5566}

// encoded returns m as protobuf-go encodes it.
func encoded(m proto.Message) []byte {
	b, err := proto.Marshal(m)
	if err != nil {
		panic(err)
	}
	return b
}

// withHello returns an encoded envelope with a hello before the rest.
func withHello(rest []byte) []byte {
	return append(encoded(&peerv1.FramesResponse{Hello: goldenHello}), rest...)
}

// goldenBytes returns what a file in testdata has.
func goldenBytes(t *testing.T, name string) []byte {
	t.Helper()
	dump, err := os.ReadFile(filepath.Join("testdata", name+".hex"))
	if err != nil {
		t.Fatal(err)
	}
	return parseHexDump(t, string(dump))
}

// parseHexDump is the inverse of hex.Dump.
func parseHexDump(t *testing.T, dump string) (b []byte) {
	for line := range strings.Lines(dump) {
		columns, _, _ := strings.Cut(line, "|")
		row, err := hex.DecodeString(strings.Join(strings.Fields(columns)[1:], ""))
		if err != nil {
			t.Fatal(err)
		}
		b = append(b, row...)
	}
	return b
}
