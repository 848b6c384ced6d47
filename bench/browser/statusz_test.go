//go:build browser

package browser_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// The page of one node, as a browser shows it, tells of all three; whichever holds a key, the
// form explains it; and the browser has nothing to complain of.
func TestStatusz(t *testing.T) {
	s := start(t)
	for node, name := range []string{"", aName} { // by its address and by a name
		b := open(t, 1200, 900)
		host := s.Nodes[node].AdminAddress()
		if _, port, err := net.SplitHostPort(host); err != nil {
			t.Fatal(err)
		} else if name != "" {
			host = net.JoinHostPort(name, port)
		}
		b.do(chromedp.Navigate("http://" + host + "/statusz"))
		b.showsThree(s.Nodes[node].Name)
		b.showsRates()
		for _, key := range []string{shown, refused} {
			b.showsKey(key)
		}
		if all := b.complaints(); len(all) > 0 {
			t.Errorf("%s: the browser complains: %q", host, all)
		}
		b.asksOnly(host, shown, refused)
		b.wouldComplain()
	}
	s.hides(t, shown, refused)
	fitsWithLongNames(t, s)
	showsDeadNode(t, s)
}

// fitsWithLongNames puts the longest names that nodes, customers and tiers may have into the page. No table may need scrolling.
func fitsWithLongNames(t *testing.T, s *stage) {
	b := open(t, 1200, 900)
	b.do(chromedp.EmulateViewport(1200, 900), chromedp.Navigate(s.page(0)))
	for end := time.Now().Add(30 * time.Second); b.count("#limited tbody tr") == 0; b.do(chromedp.Reload()) {
		if time.Now().After(end) {
			t.Fatalf("no key is limited: %q", b.text("#limited"))
		}
		<-time.After(100 * time.Millisecond)
	}
	for _, names := range []string{`{}`, `{
		const set = (selector, text) => document.querySelectorAll(selector).forEach(e => e.firstChild.replaceWith(text))
		set("#members [data-label=Keys], #limited td.n, #decisions td.n", "100,000,000")
		set("#members [data-label=Lag]", "1m23.456s")
		set("#members tbody th", "n".repeat(128))
		set("#limited tbody th", "W".repeat(200))
		set("#limited td.text, #decisions tbody th", "t".repeat(64))
		set("#members td.text", "v0.0.0-20260102030405-0123456789ab+dirty")
		set("#members .addresses", "gRPC sluice-0.sluice-peers.limits.svc.cluster.local:7070")
	}`} {
		b.do(chromedp.Evaluate[chromedp.Void](names))
		if cut := get(b, chromedp.Evaluate[[]string](`[document.documentElement, ...document.querySelectorAll("section, .wide")].
			filter(e => e.scrollWidth > e.clientWidth).map(e => e.closest("section, html").id + " by " + (e.scrollWidth - e.clientWidth))`)); len(cut) > 0 {
			t.Errorf("at a width of 1200 these are cut off: %q", cut)
		}
	}
}

// showsDeadNode kills the last node. On a wide screen and on a phone the page says so before anybody scrolls, and
// fits in width.
func showsDeadNode(t *testing.T, s *stage) {
	dead := s.Nodes[2]
	if err := dead.Kill(); err != nil {
		t.Fatal(err)
	}
	for _, size := range [][2]int64{{1200, 900}, {400, 800}} {
		b := open(t, 1200, 900)
		b.do(chromedp.EmulateViewport(size[0], size[1]), chromedp.Navigate(s.page(0)))
		for end := time.Now().Add(30 * time.Second); !strings.Contains(b.text("#health .amiss, #health .problems"), dead.Name); b.do(chromedp.Reload()) {
			if time.Now().After(end) {
				t.Fatalf("with %s dead the page says %q", dead.Name, b.text("#health"))
			}
			<-time.After(100 * time.Millisecond)
		}
		if bottom := get(b, chromedp.Evaluate[float64](`document.querySelector("#health").getBoundingClientRect().bottom`)); bottom > float64(size[1])/2 {
			t.Errorf("at a width of %d the warning ends %.0f pixels down", size[0], bottom)
		}
		if wide := get(b, chromedp.Evaluate[int64](`document.documentElement.scrollWidth`)); wide > size[0] {
			t.Errorf("at a width of %d the page is %d wide", size[0], wide)
		}
	}
}

func (b *browser) showsThree(self string) {
	b.t.Helper()
	// While the machine is busy, a node may have to stop deciding for a moment. The page then says so.
	for end := time.Now().Add(30 * time.Second); !strings.Contains(b.text("#health .well"), "healthy: customers are not affected. 3 nodes are serving."); b.do(chromedp.Reload()) {
		if time.Now().After(end) {
			b.t.Fatalf("the page says %q of the cluster", b.text("#health"))
		}
		<-time.After(200 * time.Millisecond)
	}
	if h1 := b.text("h1"); !strings.Contains(h1, self) || !strings.Contains(h1, "ready") || strings.Contains(h1, "not ready") {
		b.t.Errorf("the heading is %q", h1)
	}
	for class, name := range map[string]string{"m0": "n1", "m1": "n2", "m2": "n3"} {
		if b.count(".ring path."+class) < 50 || !strings.Contains(b.text(".legend"), name) {
			b.t.Errorf("%s has %d arcs in the ring; the legend is %q", name, b.count(".ring path."+class), b.text(".legend"))
		}
	}
	if ring := b.text(".ring text"); !strings.Contains(ring, "1,021") || !strings.Contains(ring, "none moving") {
		b.t.Errorf("in the ring stands %q", ring)
	}
}

// showsRates loads the page again until two samples were taken.
func (b *browser) showsRates() {
	b.t.Helper()
	for end := time.Now().Add(30 * time.Second); b.count("#decisions .chart .r0[d^=M]") == 0; {
		if time.Now().After(end) {
			b.t.Fatalf("there are no rates: %q", b.text("#decisions"))
		}
		<-time.After(200 * time.Millisecond)
		b.do(chromedp.Reload())
	}
	if tiers := b.text("#decisions table"); !strings.Contains(tiers, "enterprise") || !strings.Contains(strings.ToLower(tiers), "allowed") {
		b.t.Errorf("by tier: %q", tiers)
	}
}

func (b *browser) showsKey(key string) {
	b.t.Helper()
	b.explain(key)
	// Until its answer comes, that of the key before may still be there.
	for end := time.Now().Add(20 * time.Second); ; <-time.After(50 * time.Millisecond) {
		answer := b.text("#key")
		// The nodes are about a minute old, so either may be true of a window of a minute.
		certain := strings.Contains(answer, "earlier requests may be missing") || strings.Contains(answer, "history is complete")
		explained := strings.Contains(answer, "60 per 1m") && certain
		if explained && strings.Contains(answer, "suspended") == (key == refused) {
			break
		}
		if time.Now().After(end) {
			b.t.Fatalf("the answer is %q", answer)
		}
	}
	all := b.text("body") + get(b, chromedp.Location()) + get(b, chromedp.OuterHTML(chromedp.CSS("html"))) + get(b, chromedp.Value(chromedp.CSS(`input[name="key"]`)))
	if strings.Contains(all, key) {
		b.t.Error("the key is in the page")
	}
}

// wouldComplain makes sure that a violation of the page's policy does not go unheard.
func (b *browser) wouldComplain() {
	b.t.Helper()
	b.do(chromedp.Evaluate[chromedp.Void](`{const s = document.createElement("script"); s.textContent = "window.ran = true"; document.body.append(s)}`))
	for end := time.Now().Add(5 * time.Second); len(b.complaints()) == 0; {
		if time.Now().After(end) {
			b.t.Error("a script that must not run is not complained of")
			return
		}
		<-time.After(10 * time.Millisecond)
	}
	if get(b, chromedp.Evaluate[bool](`window.ran === true`)) {
		b.t.Error("a script that was put into the page has run")
	}
}
