package demo

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/limiter/contract"
)

// An Upstream is the API of the demo. It is an http.Handler. The caller must close it.
type Upstream struct {
	mux   *http.ServeMux
	tasks *tasks
}

// NewUpstream returns an upstream whose tasks renew and release their leases through leases. The caller must close the upstream,
// and keep leases usable until then.
func NewUpstream(leases *client.Client) *Upstream {
	u := &Upstream{mux: http.NewServeMux(), tasks: newTasks(leases)}
	u.mux.HandleFunc("GET /{$}", index)
	u.mux.HandleFunc("GET /verify", verify)
	u.mux.HandleFunc("POST /excel/generate", u.generate)
	u.mux.HandleFunc("GET /tasks/{id}", u.task)
	u.mux.HandleFunc("POST /files", files)
	u.mux.HandleFunc("POST /templates", templates)
	u.mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		refuse(w, contract.NotFound, "There is no such endpoint. GET / lists what there is.")
	})
	return u
}

// Close ends the tasks that are still running, and returns when their leases are released. The client that renews the
// leases must stay open until then.
func (u *Upstream) Close() { u.tasks.close() }

// ServeHTTP answers a request to the demo's API. With ?fail=CODE any path answers with the contract's error of that code, or
// with invalid_request if there is no such code.
func (u *Upstream) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if query := r.URL.Query(); query.Has("fail") {
		code := contract.Code(query.Get("fail"))
		if _, ok := contract.Lookup(code); !ok {
			refuse(w, contract.InvalidRequest, "The catalogue has no error of that name.")
			return
		}
		refuse(w, code, "")
		return
	}
	u.mux.ServeHTTP(w, r)
}

// index answers with a list of the endpoints.
func index(w http.ResponseWriter, _ *http.Request) {
	answer(w, http.StatusOK, map[string]any{"success": true, "endpoints": []string{
		"GET /verify", `POST /excel/generate {"ms": 500}`, `POST /excel/generate {"ms": 5000, "async": true}`,
		"GET /tasks/{id}", "POST /files", "POST /templates", "GET /verify?fail=not_found",
	}})
}

func verify(w http.ResponseWriter, _ *http.Request) {
	answer(w, http.StatusOK, map[string]any{"success": true, "status": "active", "organization": "Demo"})
}

// files reads the body to its end, and answers with its size. It stores nothing.
func files(w http.ResponseWriter, r *http.Request) {
	n, err := io.Copy(io.Discard, r.Body)
	if err != nil {
		refuse(w, contract.InvalidRequest, "The body could not be read.")
		return
	}
	answer(w, http.StatusCreated, map[string]any{"success": true, "file_id": newID("file"), "bytes": n})
}

func templates(w http.ResponseWriter, _ *http.Request) {
	answer(w, http.StatusCreated, map[string]any{"success": true, "template_id": newID("template")})
}

// A job is the body of POST /excel/generate.
type job struct {
	MS    int64         `json:"ms"`    // how long the job takes
	Async bool          `json:"async"` // answer at once, with a task
	Fail  contract.Code `json:"fail"`  // the error with which the job ends; empty: it succeeds
}

const (
	maxJob     = 10 * time.Minute
	maxJobBody = 1 << 20
)

// generate runs a job, and answers when the job has ended. An asynchronous job runs in the background, and the answer
// is 202 with its task. The job is the request's body; a wrong one is answered with an error. The task takes over the lease that
// the header gateway.LeaseHeader names.
func (u *Upstream) generate(w http.ResponseWriter, r *http.Request) {
	j, e := readJob(w, r)
	if e != nil {
		contract.WriteError(w, *e)
		return
	}
	if j.Async {
		t := u.tasks.start(j, r.Header.Get(gateway.LeaseHeader))
		if t == nil {
			refuse(w, contract.ServiceUnavailable, "")
			return
		}
		answer(w, http.StatusAccepted, t.report())
		return
	}
	t := newTask()
	select {
	case <-time.After(j.takes()):
	case <-r.Context().Done():
		return // the client has gone
	}
	t.finish(j.outcome())
	if j.Fail != "" {
		refuse(w, j.Fail, "")
		return
	}
	answer(w, http.StatusOK, t.report())
}

func (j job) takes() time.Duration { return time.Duration(j.MS) * time.Millisecond }

// outcome returns the error with which the job ends, or nil for success.
func (j job) outcome() *contract.Error {
	if j.Fail == "" {
		return nil
	}
	return &contract.Error{Code: j.Fail}
}

// readJob returns the job in the body of r, or the error to answer with. An empty body is a job that takes no time. It writes
// no response: w is only for http.MaxBytesReader.
func readJob(w http.ResponseWriter, r *http.Request) (job, *contract.Error) {
	var j job
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxJobBody))
	if err != nil {
		return j, &contract.Error{Code: contract.InvalidRequest, Message: "The body could not be read, or is too long."}
	}
	if len(body) > 0 {
		err = json.Unmarshal(body, &j)
	}
	var wrong *json.UnmarshalTypeError
	switch {
	case errors.As(err, &wrong) && wrong.Field != "":
		return j, &contract.Error{Code: contract.ValidationError, Message: fmt.Sprintf("/%s: must be a %v.", wrong.Field, wrong.Type.Kind())}
	case err != nil:
		return j, &contract.Error{Code: contract.InvalidRequest, Message: "The body must be a JSON object."}
	case j.MS < 0 || j.MS > maxJob.Milliseconds():
		return j, &contract.Error{Code: contract.ValidationError, Message: fmt.Sprintf("/ms: must be from 0 to %d.", maxJob.Milliseconds())}
	}
	if _, ok := contract.Lookup(j.Fail); !ok && j.Fail != "" {
		return j, &contract.Error{Code: contract.ValidationError, Message: "/fail: must be an error of the catalogue."}
	}
	return j, nil
}

// task answers with the state of the task that the path value id names: 200, also if the task has failed, or 404 if it is
// unknown.
func (u *Upstream) task(w http.ResponseWriter, r *http.Request) {
	t := u.tasks.find(r.PathValue("id"))
	if t == nil {
		refuse(w, contract.NotFound, "There is no such task.")
		return
	}
	answer(w, http.StatusOK, t.report())
}

// refuse answers with an error. If the contract says that the client should wait and try again, the answer has a
// Retry-After of 30 seconds. An empty message stands for the contract's own.
func refuse(w http.ResponseWriter, code contract.Code, message string) {
	if entry, _ := contract.Lookup(code); entry.Retry == contract.RetryAfter {
		contract.SetRetryAfter(w.Header(), 30*time.Second)
	}
	contract.WriteError(w, contract.Error{Code: code, Message: message})
}

// answer writes body as JSON with this status.
func answer(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has gone
}
