package ratelimitanswers

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	recheckInterval = time.Second

	// A request that follows a denial within floodGap is part of a flood, which shares rechecks in the last second too.
	floodGap = 50 * time.Millisecond

	// longestRetry is in seconds. Nodes tell SDKs not to sleep through a longer wait.
	longestRetry = 120

	// At most denialSets*denialWays denials are remembered. In a full set, a new one replaces the one that ends first.
	denialSets = 4096
	denialWays = 4
)

// The two stages at which a denial is repeated. Each lets one request through to recheck it.
const (
	beforeForwardAuth = 0
	behindForwardAuth = 1
)

var (
	zeroCost   = regexp.MustCompile(`^\s*0+\s*(;|$)`)
	windowWait = regexp.MustCompile(`;w=\d+`) // in the header RateLimit
)

// A denial of a key with nothing left is repeated for requests with the same key and route. Other requests of the key can only
// make its wait longer. What shortens the wait, such as a reset, is noticed by the next recheck.
//
//	before recheckAt    All requests repeat the denial.
//	before sharedUntil  One request asks a node. It moves recheckAt, so the others repeat the denial meanwhile.
//	before endsAt       Every request asks: Retry-After is rounded up, so a node may allow it at any moment of the last second.
//
// Until endsAt, a request that asks and gets no decision repeats the denial too.
type denial struct {
	keyHash uint64
	route   string
	header  http.Header // without those that differ from one response to the next
	body    []byte

	knownAt, sharedUntil, endsAt time.Duration
	recheckAt                    []time.Duration // by stage; guarded by denials.mu, and the only field that changes
}

// hasNothingLeft reports whether the headers of a 429 show that a window or a meter is empty. A node checks these before the
// slots, so this is never true if a run lacks only a slot.
func hasNothingLeft(req *request, h http.Header) bool {
	prefix := "X-Ratelimit-Remaining"
	if zeroCost.MatchString(req.header.Get("X-Sluice-Cost")) {
		prefix += "-" // only meters count
	}
	for name := range h {
		if strings.HasPrefix(name, prefix) && h.Get(name) == "0" {
			return true
		}
	}
	return false
}

// newDenial returns what is remembered of a denial that a node made between askedAt and now.
func newDenial(req *request, h http.Header, body string, askedAt, now time.Duration) *denial {
	seconds, _ := strconv.Atoi(h.Get("Retry-After")) // without a wait, the denial has ended already
	wait := time.Duration(seconds) * time.Second
	certainUntil := askedAt + wait - time.Second
	recheckAt := now + recheckInterval
	if recheckAt > certainUntil {
		recheckAt = certainUntil
	}
	d := &denial{
		keyHash: req.keyHash, route: req.route, header: h.Clone(), body: []byte(body),
		knownAt: now, sharedUntil: later(now+floodGap, certainUntil), endsAt: now + wait,
		recheckAt: []time.Duration{recheckAt, recheckAt},
	}
	for _, name := range []string{"Date", "Content-Length", "Retry-After", "X-Should-Retry", "X-Request-Id"} {
		d.header.Del(name)
	}
	return d
}

// write responds with the denial, and the waits that are left of it.
func (d *denial) write(w http.ResponseWriter, req *request, now time.Duration) {
	h := w.Header()
	for name, values := range d.header.Clone() {
		h[name] = values
	}
	passed := int((now - d.knownAt) / time.Second)
	wait := int((d.endsAt-d.knownAt)/time.Second) - passed
	h.Set("Retry-After", strconv.Itoa(wait))
	if wait > longestRetry {
		h.Set("X-Should-Retry", "false")
	}
	h.Set("X-Request-Id", req.id())
	if passed > 0 && d.header.Get("Ratelimit") != "" {
		h.Set("Ratelimit", countDown(d.header.Get("Ratelimit"), passed))
	}
	w.WriteHeader(http.StatusTooManyRequests)
	_, _ = w.Write(d.body)
}

// countDown shortens the waits in the header RateLimit by some seconds.
func countDown(header string, seconds int) string {
	return windowWait.ReplaceAllStringFunc(header, func(parameter string) string {
		wait, _ := strconv.Atoi(strings.TrimPrefix(parameter, ";w="))
		if wait < seconds {
			return ";w=0"
		}
		return ";w=" + strconv.Itoa(wait-seconds)
	})
}

// denials are the remembered denials. They hold hashes of keys, never the keys.
type denials struct {
	lastEnd *atomic.Int64 // when the last of them ends

	mu   sync.Mutex
	sets [][]*denial // by the hash of the key, so that all denials of a key are in one set
}

func newDenials() *denials {
	return &denials{lastEnd: new(atomic.Int64), sets: make([][]*denial, denialSets)}
}

func (ds *denials) hasAny(now time.Duration) bool { return int64(now) < ds.lastEnd.Load() }

// find returns the denial of a request, or nil if there is none or its wait is over.
func (ds *denials) find(req *request, now time.Duration) *denial {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	return ds.findLocked(req, now)
}

func (ds *denials) findLocked(req *request, now time.Duration) *denial {
	for _, d := range ds.sets[req.keyHash%denialSets] {
		if d.keyHash == req.keyHash && d.route == req.route && now < d.endsAt {
			return d
		}
	}
	return nil
}

// toRepeat returns the denial that a request gets at a stage, or nil if the request is to go on to a node.
func (ds *denials) toRepeat(req *request, stage int, now time.Duration) *denial {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d := ds.findLocked(req, now)
	if d == nil || now < d.recheckAt[stage] {
		return d
	}
	if now < d.sharedUntil {
		d.recheckAt[stage] = now + recheckInterval
	}
	return nil
}

// store remembers a denial, in place of an older one of the same key and route.
func (ds *denials) store(d *denial) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if int64(d.endsAt) > ds.lastEnd.Load() {
		ds.lastEnd.Store(int64(d.endsAt))
	}
	set := ds.sets[d.keyHash%denialSets]
	endsFirst := 0
	for i, old := range set {
		if old.keyHash == d.keyHash && old.route == d.route {
			set[i] = d
			return
		}
		if old.endsAt < set[endsFirst].endsAt {
			endsFirst = i
		}
	}
	if len(set) == denialWays {
		set[endsFirst] = d
		return
	}
	ds.sets[d.keyHash%denialSets] = append(set, d)
}

// noteOther takes note of a decision that is not remembered. It ends the request's denial, unless that is newer than the call. If
// the request was allowed, the numbers of the key's other denials are out of date, so their next requests recheck them.
func (ds *denials) noteOther(req *request, allowed bool, askedAt time.Duration) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	var kept []*denial
	for _, d := range ds.sets[req.keyHash%denialSets] {
		sameKey := d.keyHash == req.keyHash
		if sameKey && allowed {
			d.recheckAt = []time.Duration{0, 0}
		}
		if !sameKey || d.route != req.route || d.knownAt > askedAt {
			kept = append(kept, d)
		}
	}
	ds.sets[req.keyHash%denialSets] = kept
}
