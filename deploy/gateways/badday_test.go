//go:build gateways

package gateways_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// TestBadDay has three nodes restarted in turn, paused, killed, frozen and thawed, and counts what became of the requests meanwhile:
// none may pass uncounted or fail, but for those under way to a node that dies. All gateways live through the same day side by
// side, each with a light load.
func TestBadDay(t *testing.T) {
	var selected []*program
	for _, p := range programs {
		t.Run(p.name, func(*testing.T) { selected = append(selected, p) }) // those that -run names
	}
	if len(selected) == 0 {
		return
	}
	nodes, s := startProcesses(t)
	s.api = startAPI(t).at
	d := &day{t: t}
	for _, p := range selected {
		if p.can(t, "bad day") {
			open, closed := s, s
			open.edits = []edit{p.failOpen}
			d.gateways = append(d.gateways, &watched{gateway: p.start(t, open), policy: failOpen},
				&watched{gateway: p.start(t, closed), policy: failClosed})
		}
	}

	d.play("all is well", 3*time.Second, 0, func() {})
	d.play("restarted in turn", 3*time.Second, 0, func() {
		for _, n := range nodes {
			n.stop(syscall.SIGTERM)
			n.start()
			n.waitUntilReady()
			<-time.After(2 * time.Second)
		}
	})
	d.play("paused in turn", 3*time.Second, 0, func() {
		for _, n := range nodes { // as by a busy machine: then a node refuses calls for a short time, and another must be asked
			n.signal(syscall.SIGSTOP)
			<-time.After(300 * time.Millisecond)
			n.signal(syscall.SIGCONT)
			<-time.After(700 * time.Millisecond)
		}
	})
	d.play("killed", 5*time.Second, 500*time.Millisecond, func() { nodes[1].stop(syscall.SIGKILL) })
	nodes[1].start()
	nodes[1].waitUntilReady()
	d.play("back", 3*time.Second, 0, func() {})
	d.play("frozen", 5*time.Second, 2*time.Second, func() { nodes[2].signal(syscall.SIGSTOP) })
	d.play("thawed", 3*time.Second, 0, func() { nodes[2].signal(syscall.SIGCONT) })
	for _, n := range nodes {
		n.stop(syscall.SIGKILL)
	}
	d.playUndecided("all gone", 2*time.Second)
	for _, n := range nodes {
		n.start()
	}
	for _, n := range nodes {
		n.waitUntilReady()
	}
	d.play("all back", 4*time.Second, 2*time.Second, func() {})
}

// A day happens to gateways before the same nodes.
type day struct {
	t        *testing.T
	gateways []*watched
}

// A watched gateway has clients that note what becomes of their requests.
type watched struct {
	*gateway
	policy string

	mu   sync.Mutex
	seen outcomes
}

// outcomes are what became of requests.
type outcomes struct {
	counted, uncounted, failed int
	wrong                      int           // of the latter two, those after the time of grace
	last                       time.Duration // when the last of them began
	slowest                    time.Duration
}

const clients = 2 // of each gateway

// play lets something happen while clients send requests, for so long at least. Those that begin in the time of grace may
// pass uncounted, or fail; all others must be counted.
func (d *day) play(name string, lasts, grace time.Duration, happens func()) {
	d.send(name, lasts, grace, happens)
	for _, g := range d.gateways {
		d.report(name, g, g.seen.wrong == 0 && g.seen.counted > 0)
	}
}

// playUndecided has clients send requests while no node is there: all must be treated by the gateway's policy.
func (d *day) playUndecided(name string, lasts time.Duration) {
	d.send(name, lasts, time.Hour, func() {})
	for _, g := range d.gateways {
		if g.policy == failOpen {
			d.report(name, g, g.seen.uncounted > 0 && g.seen.failed == 0)
		} else {
			d.report(name, g, g.seen.uncounted == 0 && g.seen.failed > 0)
		}
	}
}

func (d *day) send(name string, lasts, grace time.Duration, happens func()) {
	start := time.Now()
	over := make(chan struct{})
	go func() {
		defer close(over)
		happens()
		<-time.After(time.Until(start.Add(lasts)))
	}()
	var all sync.WaitGroup
	for _, g := range d.gateways {
		g.seen = outcomes{}
		for c := range clients {
			all.Go(func() { g.ask(fmt.Sprint(g.name, g.policy, name, c), start, grace, over) })
		}
	}
	all.Wait()
}

func (d *day) report(name string, g *watched, good bool) {
	log := d.t.Logf
	if !good {
		log = d.t.Errorf
	}
	s := &g.seen
	log("%-17s %-7s %-11s %4d counted, %3d uncounted, %3d failed, slowest %v; not counted: the last after %v, %d too late", name, g.name, g.policy,
		s.counted, s.uncounted, s.failed, s.slowest.Round(time.Millisecond), s.last.Round(time.Millisecond), s.wrong)
}

// ask sends requests one after another, five of a key, which is below its limit.
func (w *watched) ask(name string, start time.Time, grace time.Duration, over <-chan struct{}) {
	client := &http.Client{Transport: &http.Transport{}, Timeout: 10 * time.Second}
	defer client.CloseIdleConnections()
	tick := time.NewTicker(40 * time.Millisecond)
	defer tick.Stop()
	for i := 0; ; i++ {
		select {
		case <-over:
			return
		case <-tick.C:
		}
		r, err := http.NewRequest([]string{"GET", "POST"}[i%2], w.url+"/api/items", nil)
		if err != nil {
			panic(err) // it is always the same
		}
		r.Header.Set("X-Api-Key", strings.ReplaceAll(fmt.Sprint(name, "-", i/5), " ", "-"))
		began := time.Now()
		resp, err := client.Do(r)
		if err == nil {
			_, err = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
		w.note(resp, err, began.Sub(start), time.Since(began), grace)
	}
}

// counted reports whether headers are those of a request that took a unit.
func counted(h http.Header) bool {
	return h.Get("X-RateLimit-Remaining") != ""
}

func (w *watched) note(resp *http.Response, err error, began, took, grace time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen.slowest = max(w.seen.slowest, took)
	switch {
	case err != nil || resp.StatusCode != http.StatusOK:
		w.seen.failed++
	case !counted(resp.Header):
		w.seen.uncounted++
	default:
		w.seen.counted++
		return
	}
	w.seen.last = max(w.seen.last, began)
	if began > grace {
		w.seen.wrong++
	}
}
