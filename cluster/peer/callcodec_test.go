package peer

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

var (
	goldenKey  = limiter.Key{Partition: 9, ID: limiter.IdentityOf(0x0102, 0x0304)}
	goldenRef  = limiter.LeaseRef{Key: goldenKey, Tier: 0x55, Run: limiter.RunHashOf(1, 2), Nonce: 6}
	goldenCall = []Call{
		{Kind: Check, Key: goldenKey, Tier: "free", Cost: 0, HasCost: true, Explain: true, Hops: 1},
		{Kind: Acquire, Key: goldenKey, Tier: "free", Cost: 3, HasCost: true, Run: limiter.RunHashOf(1, 2), RunID: "r", TaskID: "t", RequestID: "q", Nonce: 6, TTL: time.Second, Hops: 2},
		{Kind: Acquire, Key: goldenKey, Tier: "pro", Run: limiter.RunHashOf(1, 2), RunID: "r", Nonce: 6, TTL: time.Second, Hops: 2},
		{Kind: Renew, Tier: "pro", TTL: time.Minute, Ref: goldenRef, Hops: 1},
		{Kind: Release, Ref: goldenRef, Hops: 1},
	}
	// costedCalls and costedAnswers have costs and reservations.
	costedCalls = []Call{
		{Kind: Acquire, Key: goldenKey, Tier: "free", Cost: 3, HasCost: true, Run: limiter.RunHashOf(1, 2), RunID: "r", Nonce: 6, TTL: time.Second, NoSlot: true, Hops: 1},
		{Kind: Renew, Tier: "pro", TTL: time.Minute, Ref: reservedRef, Hops: 1},
		{Kind: Release, Ref: goldenRef, HasCost: true, Cost: 7, Hops: 1},
		{Kind: Release, Ref: reservedRef, HasCost: true, Hops: 1},
		{Kind: Acquire, Key: goldenKey, Tier: "free", Run: limiter.RunHashOf(1, 2), RunID: "r", Nonce: 6, TTL: time.Second, Pending: true, Hops: 1},
	}
	// groupedCalls have what a call of a Group has besides.
	groupedCalls = []Call{
		{Kind: Acquire, Key: goldenKey, Tier: "free", HasCost: true, Cost: 3, Run: limiter.RunHashOf(1, 2), Nonce: 6, TTL: time.Second, NoSlot: true, Pending: true, Group: 0x0506, Hops: 1},
		{Kind: Acquire, Key: goldenKey, Tier: "free", Run: limiter.RunHashOf(1, 2), RunID: "r", Nonce: 6, TTL: time.Second, Pending: true, Group: 0x0506, Peek: true, Hops: 1},
	}
	// reportCalls are a request of Envoy, and the question whether a later call is its report.
	reportCalls = []Call{
		{Kind: Check, Key: goldenKey, Tier: "free", Cost: 1, HasCost: true, ExpectsReport: true, Hops: 1},
		{Kind: Check, Key: goldenKey, Tier: "free", HasCost: true, Explain: true, ClaimsReport: true, Hops: 1},
	}
	// lastCalls ask the last holder of a call, for a key whose tier the caller didn't choose.
	lastCalls = []Call{
		{Kind: Acquire, Key: goldenKey, Tier: "free", Run: limiter.RunHashOf(1, 2), RunID: "r", Nonce: 6, TTL: time.Second, Pending: true, Last: true, AnyTier: true, Hops: 1},
	}
	goldenKept        = limiter.KeptLease{Key: goldenKey, Run: limiter.RunHashOf(1, 2), NoSlot: true, Meters: []string{"tokens"}}
	provisionalAnswer = Answer{Decision: limiter.Decision{Reason: limiter.ReasonRateLimited, RetryAfter: limiter.PendingWait, FullRetryAfter: time.Minute}}
	// meteredCalls and meteredAnswer have meters.
	meteredCalls = []Call{
		{Kind: Check, Key: goldenKey, Tier: "std", HasCost: true, Meters: limiter.Meters{{Name: "search"}, {Name: "tokens", Cost: 2000}}, Hops: 1},
		{Kind: Release, Ref: goldenRef, Meters: limiter.Meters{{Name: "tokens", Cost: 7}}, Hops: 1},
	}
	meteredAnswer = Answer{Grant: limiter.Grant{Decision: goldenDecision}, Windows: []limiter.WindowState{{Used: 1}}, Meters: limiter.Meters{
		{}, {Decision: goldenDecision, Reserved: 5, Windows: []limiter.WindowState{{Used: 2}, {Used: 3}}},
	}}
	// fittedCalls and fittedAnswer have a reservation with a minimum.
	fittedCalls = []Call{{
		Kind: Acquire, Key: goldenKey, Tier: "std", Run: limiter.RunHashOf(1, 2), RunID: "r", Nonce: 6, TTL: time.Second, Hops: 1,
		Meters: limiter.Meters{{Name: "images", Cost: 3, HasMinCost: true}, {Name: "tokens", Cost: 2000, MinCost: 100, HasMinCost: true}},
	}}
	fittedAnswer   = Answer{Meters: limiter.Meters{{Cost: 600, Fitted: true}}}
	costedAnswers  = []Answer{{Released: true, Settled: true}, {Settled: true}}
	reservedRef    = limiter.LeaseRef{Key: goldenKey, Tier: 0x55, Run: limiter.RunHashOf(1, 2), Nonce: 6, NoSlot: true}
	goldenDecision = limiter.Decision{
		Allowed: true, Reason: limiter.ReasonRateLimited, Exactness: limiter.Exact, Limit: 10, Remaining: 9, Reset: time.Second, RetryAfter: time.Minute,
	}
	goldenAnswers = []struct {
		kind   Kind
		answer Answer
	}{
		{Check, Answer{Decision: goldenDecision, Windows: []limiter.WindowState{
			{Limit: 10, Per: time.Minute, Used: 1, Remaining: 9, Reset: time.Second, RetryAfter: time.Hour},
		}}},
		{Acquire, Answer{Grant: limiter.Grant{
			Granted: true, Reason: limiter.ReasonConcurrencyLimited, Exactness: limiter.Recovering, InUse: 2, Limit: 5, Nonce: 6,
			ExpiresIn: time.Minute, FreesIn: time.Second, Decision: goldenDecision,
		}}},
		{Renew, Answer{Left: time.Minute}},
		{Release, Answer{Released: true}},
		{Check, Answer{Undecided: true, Holder: "n2"}},
		{Check, Answer{Unknown: true}},
		{Acquire, Answer{Err: limiter.ErrConflict}},
		{Renew, Answer{Err: limiter.ErrGone}},
		{Check, Answer{Err: errors.New("out of luck")}},
	}
)

// goldenRequest is an encoded ForwardRequest with a call of each kind.
func goldenRequest() []byte {
	b := encoded(&peerv1.ForwardRequest{Hello: goldenHello, Stamp: 123_456_789})
	for i := range goldenCall {
		b = appendCall(b, uint64(i+1), &goldenCall[i], 1500*time.Microsecond)
	}
	return b
}

// goldenResponse is an encoded ForwardResponse with each kind of answer.
func goldenResponse() []byte {
	b := encoded(&peerv1.ForwardResponse{Hello: goldenHello})
	for i := range goldenAnswers {
		b = appendAnswer(b, callID{uint64(i + 1), goldenAnswers[i].kind}, &goldenAnswers[i].answer)
	}
	return b
}

// requestOf is an encoded ForwardRequest with calls that others wait for for a second.
func requestOf(calls []Call) (b []byte) {
	for i := range calls {
		b = appendCall(b, uint64(i+1), &calls[i], time.Second)
	}
	return b
}

func costedResponse() (b []byte) {
	for i := range costedAnswers {
		b = appendAnswer(b, callID{uint64(i + 1), Release}, &costedAnswers[i])
	}
	return b
}

// tracedCalls returns the golden calls, each with a trace.
func tracedCalls() []Call {
	calls := append([]Call(nil), goldenCall...)
	for i := range calls {
		calls[i].Trace = &Trace{0: byte(i + 1), 15: 0xff, 16: 7, 24: 1}
	}
	return calls
}

// decodeCalls returns the calls in an encoded ForwardRequest, and for how long somebody waits for each.
func decodeCalls(b []byte) (calls []Call, remaining []time.Duration, err error) {
	request, err := decodeRequest(b)
	received := request.calls
	for i := range received {
		calls, remaining = append(calls, received[i].Call), append(remaining, received[i].remaining)
	}
	return calls, remaining, err
}

// canonical returns what protobuf-go makes of b, an encoded message of the type of m.
func canonical(t *testing.T, b []byte, m proto.Message) []byte {
	t.Helper()
	if err := proto.Unmarshal(b, m); err != nil || len(m.ProtoReflect().GetUnknown()) > 0 {
		t.Fatalf("%v, unknown: %x", err, m.ProtoReflect().GetUnknown())
	}
	return encoded(m)
}

func TestCallsSurviveEncoding(t *testing.T) {
	for name, b := range map[string][]byte{
		"as sent": goldenRequest(), "by protobuf-go": canonical(t, goldenRequest(), new(peerv1.ForwardRequest)),
		"golden": goldenBytes(t, "forward_request"),
	} {
		calls, remaining, err := decodeCalls(b)
		if err != nil || !reflect.DeepEqual(calls, goldenCall) || remaining[0] != 1500*time.Microsecond {
			t.Errorf("%s: %v\n%+v, want\n%+v", name, err, calls, goldenCall)
		}
	}
	for with, want := range map[string][]Call{"traces": tracedCalls(), "costs": costedCalls, "groups": groupedCalls, "minimums": fittedCalls, "meters": meteredCalls} {
		sent := requestOf(want)
		for name, b := range map[string][]byte{"as sent": sent, "by protobuf-go": canonical(t, sent, new(peerv1.ForwardRequest))} {
			if calls, _, err := decodeCalls(b); err != nil || !reflect.DeepEqual(calls, want) {
				t.Errorf("with %s, %s: %v\n%+v", with, name, err, calls)
			}
		}
	}
}

func TestAnswersOfMetersSurviveEncoding(t *testing.T) {
	sent := appendAnswer(nil, callID{id: 1, kind: Acquire}, &meteredAnswer)
	for _, b := range [][]byte{sent, canonical(t, sent, new(peerv1.ForwardResponse))} {
		if got, err := decodeAnswers(nil, b); err != nil || !reflect.DeepEqual(got[0].Answer, meteredAnswer) {
			t.Errorf("%v, %+v", err, got)
		}
	}
}

func TestAnswersSurviveEncoding(t *testing.T) {
	for name, b := range map[string][]byte{
		"as sent": goldenResponse(), "by protobuf-go": canonical(t, goldenResponse(), new(peerv1.ForwardResponse)),
		"golden": goldenBytes(t, "forward_response"),
	} {
		answers, err := decodeAnswers(nil, b)
		if err != nil || len(answers) != len(goldenAnswers) {
			t.Fatalf("%s: %d answers, %v", name, len(answers), err)
		}
		for i, got := range answers {
			if want := goldenAnswers[i].answer; got.id != uint64(i+1) || !reflect.DeepEqual(got.Answer, want) {
				t.Errorf("%s: answer %d is\n%+v, want\n%+v", name, i, got, want)
			}
		}
	}
	answers, err := decodeAnswers(nil, canonical(t, costedResponse(), new(peerv1.ForwardResponse)))
	if err != nil || len(answers) != 2 || !reflect.DeepEqual(answers[0].Answer, costedAnswers[0]) || !reflect.DeepEqual(answers[1].Answer, costedAnswers[1]) {
		t.Errorf("%v, %+v", err, answers)
	}
}

func TestInvalidCallsAreRefused(t *testing.T) {
	for name, m := range map[string]*peerv1.Call{
		"kind": {}, "later kind": {Kind: 9}, "partition": {Kind: 1, Partition: 65536}, "hops": {Kind: 1, Hops: 256}, "ttl": {Kind: 2, TtlNs: math.MaxUint64},
	} {
		if _, _, err := decodeCalls(encoded(&peerv1.ForwardRequest{Calls: []*peerv1.Call{m}})); err == nil {
			t.Errorf("%s is taken", name)
		}
	}
}

// A call without a trace has no byte for it, as in builds that know none.
func TestCallWithoutTraceHasNoByteForIt(t *testing.T) {
	for i, c := range tracedCalls() {
		with := appendCall(nil, 1, &c, time.Second)
		c.Trace = nil
		without := appendCall(nil, 1, &c, time.Second)
		if n := len(with) - len(without); n < 2+1+25 || n > 2+1+25+1 {
			t.Errorf("call %d has %d bytes more with a trace", i, n)
		}
	}
}

func TestTracesOfAnotherLengthAreIgnored(t *testing.T) {
	for _, n := range []int{0, 1, 24, 26, 1000} {
		b := encoded(&peerv1.ForwardRequest{Calls: []*peerv1.Call{{Kind: 1, Tier: "free", Trace: make([]byte, n)}}})
		if calls, _, err := decodeCalls(b); err != nil || calls[0].Trace != nil || calls[0].Tier != "free" {
			t.Errorf("a trace of %d bytes: %v, %+v", n, err, calls)
		}
	}
}

func TestCallIsNotLongerThanExpected(t *testing.T) {
	c := Call{
		Kind: Renew, Tier: "t", Cost: math.MaxUint32, HasCost: true, Explain: true, RunID: "r", TaskID: "t", RequestID: "q",
		ExpectsReport: true, ClaimsReport: true, TTL: math.MaxInt64, Trace: new(Trace), Hops: 255,
		Ref: limiter.LeaseRef{
			Key:  limiter.Key{Partition: math.MaxUint16, ID: limiter.IdentityOf(math.MaxUint64, math.MaxUint64)},
			Tier: math.MaxUint64, Run: limiter.RunHashOf(math.MaxUint64, math.MaxUint64), Nonce: math.MaxUint64, NoSlot: true,
		},
	}
	if b := appendCall(nil, math.MaxUint64, &c, math.MaxInt64); len(b) > maxCallSize(&c) {
		t.Errorf("%d bytes, expected at most %d", len(b), maxCallSize(&c))
	}
}

// allocated returns how many bytes f allocates.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// A broken or hostile node cannot make this one allocate much by one message: room was once made for a call for each two
// bytes, half a gigabyte for one message.
func TestMessagesTakeMemoryInProportion(t *testing.T) {
	const most = 24 * maxMessage
	request := func(b []byte) error { _, _, err := decodeCalls(b); return err }
	response := func(b []byte) error { _, err := decodeAnswers(nil, b); return err }
	call := func(m *peerv1.Call) []byte { return encoded(&peerv1.ForwardRequest{Calls: []*peerv1.Call{m}}) }
	answer := func(m *peerv1.Answer) []byte { return encoded(&peerv1.ForwardResponse{Answers: []*peerv1.Answer{m}}) }
	for name, m := range map[string]struct {
		item   []byte
		decode func([]byte) error
	}{
		"empty calls":       {call(&peerv1.Call{}), request},
		"short calls":       {call(&peerv1.Call{Kind: 1}), request},
		"meters of calls":   {call(&peerv1.Call{Kind: 1, Meters: slices.Repeat([]*peerv1.Meter{{}}, 1000)}), request},
		"empty answers":     {answer(&peerv1.Answer{}), response},
		"short answers":     {answer(&peerv1.Answer{Id: 1}), response},
		"meters of answers": {answer(&peerv1.Answer{Meters: slices.Repeat([]*peerv1.MeterAnswer{{}}, 1000)}), response},
	} {
		for _, size := range []int{maxForwardMessage, maxMessage} {
			b := bytes.Repeat(m.item, size/len(m.item))
			var err error
			if n := allocated(func() { err = m.decode(b) }); n > most || err == nil {
				t.Errorf("%s: a message of %d bytes takes %d bytes of memory: %v", name, len(b), n, err)
			}
			if n := allocated(func() { _, _, err = decodeHello(b) }); n > 1<<16 || err != nil {
				t.Errorf("%s: before the hello, a message of %d bytes takes %d bytes of memory: %v", name, len(b), n, err)
			}
		}
	}
}

// A lease keeps the strings of its call, and must not keep the whole message by them.
func TestCallsDoNotReferToTheirBytes(t *testing.T) {
	want := append(tracedCalls(), meteredCalls...)
	b := requestOf(want)
	calls, _, err := decodeCalls(b)
	clear(b)
	if err != nil || !reflect.DeepEqual(calls, want) {
		t.Errorf("%+v, %v", calls, err)
	}
}

// As many calls and answers are read as may wait at a time.
func TestLargestCallMessagesAreRead(t *testing.T) {
	var calls, answers []byte
	for i := range uint64(maxSentCalls) {
		calls = append(calls, encoded(&peerv1.ForwardRequest{Calls: []*peerv1.Call{{Id: i + 1, Kind: 1}}})...)
		answers = append(answers, encoded(&peerv1.ForwardResponse{Answers: []*peerv1.Answer{{Id: i}}})...)
	}
	if got, _, err := decodeCalls(calls); err != nil || len(got) != maxSentCalls {
		t.Errorf("%d calls: %v", len(got), err)
	}
	if got, err := decodeAnswers(nil, answers); err != nil || len(got) != maxSentCalls {
		t.Errorf("%d answers: %v", len(got), err)
	}
}

// Whatever can be read is written and read again as the same.
func FuzzCalls(f *testing.F) {
	f.Add(goldenRequest())
	f.Add(requestOf(tracedCalls()))
	f.Add(requestOf(groupedCalls))
	f.Add(goldenResponse())
	f.Fuzz(func(t *testing.T, b []byte) {
		if calls, remaining, err := decodeCalls(b); err == nil {
			var again []byte
			for i := range calls {
				again = appendCall(again, uint64(i), &calls[i], remaining[i])
			}
			if back, _, err := decodeCalls(again); err != nil || len(back) != len(calls) {
				t.Fatalf("%v: %+v became %+v", err, calls, back)
			}
		}
		_, _ = decodeAnswers(nil, b)
	})
}
