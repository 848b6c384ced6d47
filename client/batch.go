package client

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// maxChecks is the largest batch that the API takes.
const maxChecks = 100_000

// maxBatchBytes is the size of the largest message that a node accepts.
const maxBatchBytes = 8 << 20

// workPerCheck is how much longer a node may take for each check of a batch before another is asked too: several times
// what it needs.
const workPerCheck = 10 * time.Microsecond

// A Result is the answer to one check of a batch. Its fields are what [Client.Check] returns.
type Result struct {
	Decision Decision
	Err      error // an *Error, or nil
}

// CheckBatch asks for up to 100,000 decisions at once. The results are in the order of the checks, one for each.
//
// Each check is decided by itself, so some may be allowed, others denied, and others fail: look at the Err of each
// Result. Checks of the same key are decided in their order, except for those that a node could not decide at once,
// which are sent again. Checks that an overloaded node rejects are not sent again.
//
// CheckBatch blocks as long as [Client.Check]. The default of 50 ms is too short for thousands of
// checks: give them seconds by [WithCallTimeout]. Checks without an answer in time may have been counted all the same.
//
// If CheckBatch returns an error, there are no results: there are too many checks, or every call of the limiter failed
// and the client's [Policy] does not allow the checks. The error is an *[Error], as in Check. If all checks are wrong, each
// has its own Err in an outage too.
func (c *Client) CheckBatch(ctx context.Context, checks []CheckRequest) ([]Result, error) {
	asked := time.Now()
	results, err := c.checkBatch(ctx, checks, asked)
	if len(c.observers) > 0 {
		for i := range checks {
			one := Result{Err: err}
			if err == nil {
				one = results[i]
			}
			c.observers.checked(ctx, asked, &checks[i], &one.Decision, one.Err)
		}
	}
	return results, err
}

// checkBatch does the work of CheckBatch. It returns a result for each check, with its own Err, or nil and an error if the whole
// batch has failed. It blocks for the call's timeout at most, and applies the fail policy itself. It does not notify the
// observers: CheckBatch does. asked is the present time.
func (c *Client) checkBatch(ctx context.Context, checks []CheckRequest, asked time.Time) ([]Result, error) {
	if len(checks) > maxChecks {
		return nil, errField(contract.ValidationError, "/checks",
			fmt.Sprintf("has %d checks, may have %d", len(checks), maxChecks))
	}
	b := &batch{
		client: c, ctx: ctx, asked: asked, checks: checks,
		requests: make([]*sluicev1.CheckRequest, len(checks)), results: make([]Result, len(checks)), errs: make([]*Error, len(checks)),
	}
	b.limit = c.decisionLimit(ctx, settingsOf(ctx), asked)
	defer b.limit.stopWaiting()
	if open := b.askNodes(b.prepare(), b.sendPart); len(open) > 0 {
		b.retry(open)
	}
	b.awaitLookups()
	for i, e := range b.errs {
		if e != nil {
			result := &b.results[i]
			result.Decision, result.Err = c.withoutDecision(ctx, &checks[i], asked, e, inList("checks", i, checks[i].refusal()))
			b.decided = b.decided || result.Decision.Decided()
		}
	}
	if err := b.failure(); err != nil {
		return nil, err
	}
	return b.results, nil
}

// failure returns the error of the whole batch: that of its last call, if no check has a decision and the fail policy
// lets none pass. If all checks are wrong, each has an error of its own instead.
func (b *batch) failure() error {
	c := b.client
	if b.failed == nil || b.decided {
		return nil
	}
	isRight := func(r CheckRequest) bool { return r.validate() == nil && r.refusal() == nil }
	if c.isOutage(b.ctx, b.failed) && !isAbandoned(b.ctx, b.asked) && !slices.ContainsFunc(b.checks, isRight) {
		return nil
	}
	if err := c.unlessOutage(b.ctx, b.asked, b.failed, nil); err != nil || c.policy != FailClosed {
		return err
	}
	return b.failed
}

// A batch is a call of CheckBatch under way. Checks are known by their index in the caller's slice.
type batch struct {
	client   *Client
	ctx      context.Context
	asked    time.Time
	limit    timeLimit
	checks   []CheckRequest           // the caller's
	requests []*sluicev1.CheckRequest // by the same index; nil: not to be sent
	results  []Result
	errs     []*Error // by the same index: why there is no decision so far

	lookupTime time.Duration // how long a node may wait for key lookups before another is called too

	mu          sync.Mutex // guards the rest. Goroutines write to results and errs at indexes of their own
	decided     bool       // at least one check has a decision
	failed      *Error     // of the last call that failed; nil: none did
	unavailable []int      // checks that a node could not decide now, to be asked again
}

// prepare returns the indexes of the checks that must be sent, in order, and sets their requests. The others have their
// result: an error in errs, or a remembered denial in results. Call it once, before askNodes.
func (b *batch) prepare() (open []int) {
	var sent map[countedKey]bool // the keys of open; nil until there is a denial to repeat
	for i := range b.checks {
		if e := b.checks[i].validate(); e != nil {
			b.errs[i] = inList("checks", i, e)
			continue
		}
		if d, ok := b.client.denials.repeat(&b.checks[i], b.asked); ok {
			if sent == nil {
				sent = b.keysOf(open)
			}
			if !sent[b.checks[i].counted()] { // else an earlier check of the batch may change what is left
				b.results[i].Decision, b.decided = d, true
				continue
			}
		}
		b.requests[i] = b.checks[i].proto(idempotencyKeyFor(&b.checks[i]))
		open = append(open, i)
		if sent != nil {
			sent[b.checks[i].counted()] = true
		}
	}
	return open
}

// keysOf returns the keys of the checks with these indexes.
func (b *batch) keysOf(indexes []int) map[countedKey]bool {
	keys := make(map[countedKey]bool, len(indexes))
	for _, i := range indexes {
		keys[b.checks[i].counted()] = true
	}
	return keys
}

// askNodes sends the checks with these indexes, which prepare has returned, to the holders of their keys, all at the
// same time. It blocks until each call has ended, until b.limit at most. Then b.results has the decisions, and
// b.errs the errors.
//
// askNodes returns, in order, the indexes of the checks that a node could not decide now: call askNodes with these
// after a pause. Checks whose call failed are not among them, as all nodes were tried.
func (b *batch) askNodes(open []int, send func(part []int, partition int)) (again []int) {
	top := b.client.topology.Load()
	askHolders(top, open, func(i int) int { return top.partition(b.checks[i].counted()) }, send)
	again, b.unavailable = b.unavailable, nil
	slices.Sort(again)
	return again
}

// sendPart sends the checks of one holder for the first time.
func (b *batch) sendPart(part []int, partition int) {
	b.client.budget.earn()
	b.askNode(part, partition)
}

// retry sends the checks that nodes could not decide again, until all have a result or the time is over.
func (b *batch) retry(open []int) {
	b.client.delays.begin(time.Now()) // the batch is in flight during the pauses too
	defer b.client.delays.end()
	for pause := minPause; len(open) > 0; pause = min(2*pause, maxPause) {
		if b.startWaiting(unaryWait) {
			open = b.askNodes(open, b.askNode)
			continue
		}
		b.limit.ping(time.Now())
		if b.limit.left(time.Now()) <= pause || !sleep(b.ctx, pause) {
			return
		}
		open = b.askNodes(open, b.retryPart)
	}
}

// startWaiting extends the batch's timeout if it may wait for a slow cluster. No call may be in flight.
func (b *batch) startWaiting(kind waitKind) bool {
	rejected := slices.ContainsFunc(b.errs, func(e *Error) bool { return e != nil && e.overloaded })
	return !rejected && b.limit.waitIfAlive(kind)
}

// retryPart sends the checks of one holder again, or leaves them for the next round if the retry
// budget is used up.
func (b *batch) retryPart(part []int, partition int) {
	if b.client.budget.spend() {
		b.askNode(part, partition)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unavailable = append(b.unavailable, part...)
}

// askNode sends the checks of one holder. If they don't fit into one message, it sends several, one
// after the other so that the checks of a key stay in order.
func (b *batch) askNode(part []int, partition int) {
	start, total := 0, 0
	for end, i := range part {
		size := 1 + protowire.SizeBytes(proto.Size(b.requests[i]))
		if total += size; total > maxBatchBytes {
			b.sendMessage(part[start:end], partition)
			start, total = end, size
		}
	}
	b.sendMessage(part[start:], partition)
}

// sendMessage sends the checks with the indexes of part by one call, to the holder of partition if possible. It blocks until the
// call has ended, until b.limit at most. Then it takes b.mu, and stores each decision in b.results and each error in
// b.errs. It adds the checks that the node could not decide now to b.unavailable. If the whole call fails, each check gets
// that error, none is unavailable, and it sets b.failed; else b.decided. It calls noteOutcome itself, but leaves the fail policy to
// the caller. part must have only indexes that prepare returned. Calls for different indexes may run at the same time.
func (b *batch) sendMessage(part []int, partition int) {
	req := &sluicev1.CheckBatchRequest{Checks: make([]*sluicev1.CheckRequest, len(part))}
	for j, i := range part {
		req.Checks[j] = b.requests[i]
	}
	r := route{partition: partition, limit: b.limit, work: time.Duration(len(part))*workPerCheck + b.lookupTime, budgeted: true}
	res, e := invoke(b.ctx, b.client, r, sluicev1.RateLimiterServiceClient.CheckBatch, req)
	if e == nil && len(res.GetResults()) != len(part) {
		e = errIncomplete("CheckBatch")
	}
	b.client.noteOutcome(b.ctx, b.asked, e)
	b.mu.Lock()
	defer b.mu.Unlock()
	if e != nil { // invoke has tried all nodes
		b.failed = e
		for _, i := range part {
			b.errs[i] = e
			if e.sent {
				b.client.denials.noteCounted(b.checks[i].counted(), b.asked) // the limiter may have counted it
			}
		}
		return
	}
	b.decided = true
	for j, i := range part {
		result := res.GetResults()[j]
		b.results[i].Decision, b.errs[i] = b.read(i, result)
		switch e := b.errs[i]; {
		case e != nil && e.overloaded:
			b.client.noteOutcome(b.ctx, b.asked, e)
		case codes.Code(result.GetError().GetCode()) == codes.Unavailable:
			b.unavailable = append(b.unavailable, i)
		}
	}
}

// read returns the decision or the error that r has about the check with index i in b.checks. With an error the decision is
// zero; a result that has neither is an error too. read does not store them in b, but itself passes a decision to the cache of
// denials. It neither takes nor needs b.mu.
func (b *batch) read(i int, r *sluicev1.CheckResult) (Decision, *Error) {
	if d := r.GetDecision(); d.GetExactness() != 0 {
		b.client.noteRoute(b.checks[i].counted(), d.Partition)
		out := readDecision(d)
		if e := b.checks[i].Meters.checkAnswer(&out, out.Allowed); e != nil {
			b.client.denials.noteCounted(b.checks[i].counted(), b.asked)
			b.client.noteOutcome(b.ctx, b.asked, e)
			return Decision{}, e
		}
		b.client.denials.noteDecision(&b.checks[i], &out, b.asked)
		return out, nil
	}
	st := r.GetError()
	if st.GetCode() == 0 {
		return Decision{}, errIncomplete("CheckBatch")
	}
	e := readStatus(st)
	e.RequestID = RequestID(b.ctx)
	e.moveCheck(fmt.Sprintf("/checks/%d", i))
	return Decision{}, e
}
