package demo

import (
	"context"
	"crypto/rand"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

const (
	maxTasks = 1000 // how many may run at a time, and how many are remembered, running or not
	leaseTTL = client.DefaultTTL
)

// tasks are the newest maxTasks tasks of an upstream. Its methods are safe for concurrent use.
type tasks struct {
	leases  *client.Client
	ctx     context.Context // ends when the upstream is closed
	stop    context.CancelFunc
	workers sync.WaitGroup

	mu      sync.Mutex // guards what follows
	closed  bool       // no further task may start
	running int        // how many tasks have not ended
	byID    map[string]*task
	order   []*task // oldest first
}

// newTasks returns an empty list of tasks. They renew and release their leases through leases. The caller must call
// close.
func newTasks(leases *client.Client) *tasks {
	ctx, stop := context.WithCancel(context.Background())
	return &tasks{leases: leases, ctx: ctx, stop: stop, byID: map[string]*task{}}
}

// start runs j in the background, and returns its task. If leaseID is not empty, the task renews that lease, and releases it when
// it ends. start returns nil if too many tasks are running, or after close. The lease is then left alone. start locks ts.mu.
func (ts *tasks) start(j job, leaseID string) *task {
	t := newTask()
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.closed || ts.running == maxTasks {
		return nil
	}
	ts.running++
	ts.byID[t.id] = t
	ts.order = append(ts.order, t)
	if len(ts.order) > maxTasks {
		delete(ts.byID, ts.order[0].id)
		ts.order = ts.order[1:]
	}
	ts.workers.Go(func() { ts.work(t, j, leaseID) })
	return t
}

// work is what the worker of a real API would do with a run: it renews the lease, does the work, and releases the lease, even
// if the work fails. It returns when the task t has ended. leaseID is "" for a run without a lease. The task fails early if
// the lease is lost or ts is closed. The caller must have counted t in ts.running, which work lowers, and must not hold ts.mu.
func (ts *tasks) work(t *task, j job, leaseID string) {
	var lease *client.Lease // nil without an id: its methods do nothing then
	if leaseID != "" {
		lease = ts.leases.Attach(leaseID, leaseTTL)
	}
	outcome := j.outcome()
	select {
	case <-time.After(j.takes()):
	case <-lease.Lost():
		outcome = &contract.Error{Code: contract.InternalError, Message: "The run lost its lease."}
	case <-ts.ctx.Done():
		outcome = &contract.Error{Code: contract.ServiceUnavailable}
	}
	_ = lease.Release(context.Background()) // at worst the lease expires
	t.finish(outcome)
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.running--
}

// find returns the task with this id, or nil if there is none or it was forgotten.
func (ts *tasks) find(id string) *task {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.byID[id]
}

// close ends all tasks, and returns when they have released their leases. It locks ts.mu. No task starts afterwards.
func (ts *tasks) close() {
	ts.mu.Lock()
	ts.closed = true
	ts.mu.Unlock()
	ts.stop()
	ts.workers.Wait()
}

// A task is the record of one run. Runs that are answered when they end have one too.
type task struct {
	id, runID string
	begun     time.Time

	mu      sync.Mutex // guards what follows
	done    bool
	took    time.Duration
	outcome *contract.Error // nil: it succeeded
}

func newTask() *task {
	return &task{id: newID("task"), runID: newID("run"), begun: time.Now()}
}

// finish notes that the task has ended: with an error, or with success if outcome is nil.
func (t *task) finish(outcome *contract.Error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.done, t.took, t.outcome = true, time.Since(t.begun), outcome
}

// A report is what clients get to see of a task that is running or has succeeded. The contract has another form for
// failed tasks.
type report struct {
	TaskID      string  `json:"task_id"`
	RunID       string  `json:"run_id"`
	Status      string  `json:"status"` // running or succeeded
	CreditsUsed *uint64 `json:"credits_used,omitempty"`
	DurationMS  *int64  `json:"duration_ms,omitempty"`
}

// report returns what clients get to see of the task: a report, or a contract.FailedTask if the task has failed. It locks t.mu.
func (t *task) report() any {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case !t.done:
		return report{TaskID: t.id, RunID: t.runID, Status: "running"}
	case t.outcome != nil:
		return contract.NewFailedTask(t.id, *t.outcome, 0, t.took)
	}
	credits, ms := uint64(1), t.took.Milliseconds()
	return report{TaskID: t.id, RunID: t.runID, Status: "succeeded", CreditsUsed: &credits, DurationMS: &ms}
}

// newID returns a new random id with kind in front, such as task_….
func newID(kind string) string { return kind + "_" + strings.ToLower(rand.Text()) }
