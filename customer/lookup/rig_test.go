package lookup_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/testlog"
)

const (
	ttl     = 30 * time.Second
	latency = 100 * time.Millisecond
	tiers   = `
tiers:
  free: {windows: [{limit: 10}]}
  pro: {windows: [{limit: 60}]}
call_limits: {limit: 1000, concurrent: 50}
organizations: {listed: {tier: pro, name: From the file}}
`
)

// A rig is a cache in front of an application that takes 100 ms, in virtual time.
type rig struct {
	*lookup.Cache
	t       *testing.T
	app     *lookuptest.App
	network *memnet.Network
	url     string
	policy  *policy.Policy
	log     testlog.Log
}

func inRig(t *testing.T, maxKeys int, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, app: new(lookuptest.App), network: new(memnet.Network)}
		lis, err := r.network.Listen("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		r.url = r.app.Serve(t, lis)
		r.app.SetLatency(latency)
		r.Cache = lookup.New(lookup.Config{Log: r.log.Logger(slog.LevelInfo), Dial: r.network.Dial, MaxKeys: maxKeys})
		t.Cleanup(func() { time.Sleep(time.Minute) }) // for handlers that are still sleeping
		t.Cleanup(r.Close)
		r.use(tiers, "")
		test(r)
	})
}

// use gives the cache a policy with these further fields of key_lookup.
func (r *rig) use(file, fields string) {
	r.policy = parse(r.t, file+"key_lookup: {url: '"+r.url+"', "+fields+"}")
	r.SetPolicy(r.policy)
}

// reload is use for a running process, which keeps removed tiers.
func (r *rig) reload(file, fields string) {
	r.policy = parse(r.t, file+"key_lookup: {url: '"+r.url+"', "+fields+"}").KeepingTiersOf(r.policy)
	r.SetPolicy(r.policy)
}

func parse(t testing.TB, file string) *policy.Policy {
	t.Helper()
	p, err := policy.Parse([]byte(file))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func (r *rig) get(key string) (lookup.Answer, *lookup.Pending) {
	res, _ := r.policy.Resolve(key, "")
	return r.Get(r.policy, key, res.SHA256)
}

// ask returns the answer that a caller with this timeout gets, in words, and how long it waited.
func (r *rig) ask(key string, timeout time.Duration) (string, time.Duration) {
	began := time.Now()
	a, pending := r.get(key)
	if pending != nil {
		lookup.Wait(r.t.Context(), timeout, pending)
		a = pending.Answer(r.policy)
	}
	return describe(a), time.Since(began)
}

func describe(a lookup.Answer) string {
	switch {
	case !a.Answered:
		return "no answer"
	case a.Status != policy.Active:
		return a.Status.String()
	}
	return a.Tier.Name()
}

// wants asks with a timeout of 200 ms, as nginx does. mayWait says whether the answer may take any time.
func (r *rig) wants(key, want string, mayWait bool) {
	r.t.Helper()
	if got, waited := r.ask(key, 2*latency); got != want || waited > 0 && !mayWait {
		r.t.Fatalf("%s: got %q after %v, want %q (may wait: %t)", key, got, waited, want, mayWait)
	}
}

// wantsPatiently asks with a timeout of a second, as sluice gateway does.
func (r *rig) wantsPatiently(key, want string) {
	r.t.Helper()
	if got, waited := r.ask(key, time.Second); got != want {
		r.t.Fatalf("%s: got %q after %v, want %q", key, got, waited, want)
	}
}

// intercept passes the hashes of each lookup to f. The application responds as usual if f returns 200,
// and otherwise with that status. It must be called before the first lookup.
func (r *rig) intercept(f func(hashes []string) int) {
	r.serve(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		var lookup struct{ SHA256 []string }
		if json.Unmarshal(body, &lookup) == nil && lookup.SHA256 != nil {
			if status := f(lookup.SHA256); status != http.StatusOK {
				w.WriteHeader(status)
				return
			}
		}
		req.Body = io.NopCloser(bytes.NewReader(body))
		r.app.ServeHTTP(w, req)
	}))
}

// serve points the cache at another server.
func (r *rig) serve(h http.Handler) {
	lis, err := r.network.Listen("127.0.0.1:0")
	if err != nil {
		r.t.Fatal(err)
	}
	server := &http.Server{Handler: h, ReadHeaderTimeout: time.Hour}
	go func() { _ = server.Serve(lis) }()
	r.t.Cleanup(func() { _ = server.Close() })
	r.url = "http://" + lis.Addr().String() + "/keys"
	r.use(tiers, "")
}

// fill gives the keys "0" to n-1 an entry, and has the cache look them up.
func (r *rig) fill(n int, entry string) {
	for i := range n {
		r.app.Set(strconv.Itoa(i), entry)
		r.get(strconv.Itoa(i))
	}
}

// wantsAll checks the cached answers of the keys "0" to n-1, without using the keys.
func (r *rig) wantsAll(n int, want string) {
	r.t.Helper()
	for i := range n {
		if got := describe(r.Peek(sha256.Sum256([]byte(strconv.Itoa(i))))); got != want {
			r.t.Fatalf("key %d is %q, want %q: %+v", i, got, want, r.Status())
		}
	}
}

// wantsProblem checks that the status has exactly one problem.
func (r *rig) wantsProblem(kind lookup.ProblemKind, text string) {
	r.t.Helper()
	if all := r.Status().Diagnose(); len(all) != 1 || all[0].Kind != kind || !strings.Contains(all[0].Text, text) {
		r.t.Fatalf("got %+v, want kind %d with %q", all, kind, text)
	}
}

func (r *rig) wantsNoProblem() {
	r.t.Helper()
	if all := r.Status().Diagnose(); all != nil {
		r.t.Fatalf("got %+v", all)
	}
}

func pass(d time.Duration) {
	synctest.Sleep(d)
}
