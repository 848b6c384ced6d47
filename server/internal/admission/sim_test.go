package admission

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testrand"
)

// A sim is a node in virtual time, with a real queue. In each round it reads what has arrived, and
// then does the work that the queue grants. Both take CPU time.
type sim struct {
	t          *testing.T
	random     *rand.Rand
	queue      queue
	processors int
	callTime   time.Duration // of a served call with one check; a rejection takes a sixth of it
	trips      int           // rounds that a started call waits for other nodes
	otherWork  time.Duration // CPU time in each round
	peerTime   time.Duration // that another node needs for each started call, one after another
	// The node is stopped for stopFor, once in stopEvery.
	stopEvery, stopFor time.Duration

	now, stopped, peerFree time.Time
	rest                   int // of the round's budget
	rounds                 int
	callers                []*caller
	readable               fifo[*caller]
	calls                  []*simCall // accepted, and not ended
}

// A caller sends calls on one flow: at a rate, or whenever it has fewer than window in flight.
type caller struct {
	flow     *Flow
	rate     float64 // calls a second
	window   int
	checks   int
	timeout  time.Duration
	givesUp  time.Duration // if that is earlier than the timeout that it sends
	remote   time.Duration // that a started call waits without using the CPU
	streamed bool
	retried  bool

	next     time.Time
	socket   []time.Time // when the unread calls arrived
	inFlight int
	outcomes
}

type outcomes struct {
	inTime, late, rejected int // late calls were charged
	slowest                time.Duration
	causes                 [Outcomes]int
}

func (o outcomes) sent() int { return o.inTime + o.late + o.rejected }

func (o *outcomes) noteRejection(cause Outcome) {
	o.rejected++
	o.causes[cause]++
}

type simCall struct {
	*job
	context.Context
	sim       *sim
	caller    *caller
	worked    int64
	doneRound int
	doneAt    time.Time
}

func (c *simCall) Err() error {
	if c.caller.givesUp > 0 && c.sim.now.Sub(c.request.Arrived) > c.caller.givesUp {
		return context.Canceled
	}
	return nil
}

func newSim(t *testing.T) *sim {
	start := time.Unix(1e9, 0)
	s := &sim{t: t, random: testrand.New(t), processors: 1, callTime: 100 * time.Microsecond, trips: 2, now: start, stopped: start}
	s.queue.pace.began = start
	return s
}

// capacity returns how many calls of so many checks the node can serve in a second, without stops.
func (s *sim) capacity(checks int) float64 {
	return float64(s.processors) * callCost / float64(Work{Checks: checks}.cost()) / s.callTime.Seconds()
}

// add adds callers that share the rate.
func (s *sim) add(count int, rate float64, timeout time.Duration, changes ...func(*caller)) (added []*caller) {
	for range count {
		c := &caller{rate: rate / float64(count), checks: 1, timeout: timeout, next: s.now}
		c.flow = &Flow{opened: s.now}
		for _, change := range changes {
			change(c)
		}
		added = append(added, c)
	}
	s.callers = append(s.callers, added...)
	return added
}

func total(callers []*caller) (sum outcomes) {
	for _, c := range callers {
		sum = outcomes{sum.inTime + c.inTime, sum.late + c.late, sum.rejected + c.rejected, max(sum.slowest, c.slowest), sum.causes}
		for cause, count := range c.causes {
			sum.causes[cause] += count
		}
	}
	return sum
}

func (s *sim) use(cpu time.Duration) {
	s.now = s.now.Add(cpu / time.Duration(s.processors))
	if s.stopEvery > 0 && s.now.Sub(s.stopped) >= s.stopEvery {
		s.stopped, s.now = s.now, s.now.Add(s.stopFor)
	}
}

// run has the callers send for so long, and then removes them. Their calls may still be in flight.
func (s *sim) run(d time.Duration) {
	for end := s.now.Add(d); s.now.Before(end); {
		s.round()
	}
	s.callers = nil
}

// finish ends all calls, and checks that they have left nothing behind.
func (s *sim) finish() {
	for len(s.calls) > 0 || s.readable.len() > 0 {
		s.round()
	}
	if q := &s.queue; q.backlog != (backlog{}) || !q.isEmpty() || q.pace.inFlight.Load() != 0 {
		s.t.Errorf("left behind: %+v, %d in flight", q.backlog, q.pace.inFlight.Load())
	}
}

func (s *sim) round() {
	s.rounds++
	s.use(s.otherWork)
	polled := s.now
	for _, i := range s.random.Perm(len(s.callers)) {
		s.send(s.callers[i])
	}
	s.read()
	if s.rest = s.queue.startRound(s.now); s.rest > 0 && !s.queue.isEmpty() {
		s.t.Fatal("a job waits although the round has budget left")
	}
	s.calls = slices.DeleteFunc(s.calls, s.work)
	s.recount()
	if s.now.Equal(polled) {
		s.use(200 * time.Microsecond) // idle
	}
}

// send puts the calls that are due into the caller's socket.
func (s *sim) send(c *caller) {
	wasEmpty := len(c.socket) == 0
	for range c.window - c.inFlight - len(c.socket) {
		c.socket = append(c.socket, s.now)
	}
	for c.rate > 0 && !c.next.After(s.now) {
		c.socket = append(c.socket, c.next)
		c.next = c.next.Add(time.Duration((0.5 + s.random.Float64()) / c.rate * float64(time.Second)))
	}
	if wasEmpty && len(c.socket) > 0 {
		s.readable.push(c)
	}
}

// read reads the sockets in turns, until they are empty or the round has had enough rejections.
func (s *sim) read() {
	for budget := max(s.queue.budget, minBudget); budget > 0 && s.readable.len() > 0; {
		c := s.readable.pop()
		for before := c.rejected; c.rejected < before+rejectionsPerTurn && len(c.socket) > 0; c.socket = c.socket[1:] {
			if s.arrive(c, c.socket[0]); c.rejected == before+rejectionsPerTurn {
				budget -= rejectionsPerTurn * rejectionCost
			}
		}
		if len(c.socket) > 0 {
			s.readable.push(c)
		}
	}
}

func (s *sim) arrive(from *caller, at time.Time) {
	s.use(s.callTime / 6)
	c := &simCall{Context: context.Background(), sim: s, caller: from}
	r := &Request{Context: c, Flow: from.flow, Arrived: at, Timeout: from.timeout, Retried: from.retried}
	r.Work = Work{Checks: from.checks, streamed: from.streamed}
	size := backlog{cost: r.cost(), calls: 1}
	var quiet bool
	r.outcome, quiet = s.queue.judge(r, size, s.now)
	if r.outcome != Admitted {
		from.noteRejection(r.outcome)
		return
	}
	c.job = &job{request: r, cost: size.cost, quiet: quiet}
	if s.rest -= size.cost; s.rest >= 0 {
		c.grant(size.cost)
	} else {
		s.queue.push(c.job, size, s.now)
	}
	s.calls = append(s.calls, c)
	from.inFlight++
}

// work does what the queue has granted to a call, and reports whether the call has ended.
func (s *sim) work(c *simCall) (ended bool) {
	if c.outcome != Admitted {
		if c.worked > 0 {
			s.t.Fatal("a call was rejected after it had started")
		}
		c.caller.noteRejection(c.outcome)
		c.caller.inFlight--
		return true
	}
	if granted := c.granted.Load(); granted > c.worked {
		cpu := s.callTime * time.Duration(granted-c.worked) / callCost
		if c.worked == 0 {
			c.started = s.now
			s.queue.pace.inFlight.Add(1)
			cpu -= s.callTime / 6
		}
		s.use(cpu)
		s.peerFree = s.now.Add(max(s.peerFree.Sub(s.now), 0) + s.peerTime)
		c.worked, c.doneRound, c.doneAt = granted, s.rounds+s.trips, s.peerFree.Add(c.caller.remote)
	}
	if !c.has(c.cost) || s.rounds < c.doneRound || s.now.Before(c.doneAt) {
		return false
	}
	took := s.now.Sub(c.request.Arrived)
	inTime := took <= c.caller.timeout && c.Err() == nil
	s.queue.end(c.job, inTime, s.now)
	if c.caller.inFlight--; inTime {
		c.caller.inTime++
		c.caller.slowest = max(c.caller.slowest, took)
	} else {
		c.caller.late++
	}
	return true
}

// recount compares the queue's total with the calls.
func (s *sim) recount() {
	var want backlog
	for _, c := range s.calls {
		if left := c.cost - int(c.worked); left > 0 {
			want.add(backlog{cost: left, calls: 1})
		}
	}
	if s.queue.backlog != want {
		s.t.Fatalf("the queue counts %+v, and has %+v", s.queue.backlog, want)
	}
}
