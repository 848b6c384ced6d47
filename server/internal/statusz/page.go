package statusz

import (
	"bytes"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"html/template"
	"log/slog"
	"net/http"
	"runtime/metrics"
	"strconv"
	"time"

	"github.com/overten/sluice/cluster/peer"
	limits "github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// Path is the URL path of the page.
const Path = "/statusz"

// An Admin is the part of AdminService that the page calls. Its errors are gRPC errors.
type Admin interface {
	Members(context.Context, *adminv1.MembersRequest) (*adminv1.MembersResponse, error)
	Inspect(context.Context, *adminv1.InspectRequest) (*adminv1.InspectResponse, error)
	ListLimited(context.Context, *adminv1.ListLimitedRequest) (*adminv1.ListLimitedResponse, error)
}

// A Node supplies what the page shows of this node and Admin does not know. All fields are required. The functions are
// called from several goroutines.
type Node struct {
	Self      func() Self
	Placement func() (owners, holders []string) // names of nodes by partition; "": not known
	Rates     *Rates
	Clock     func() (limiter.Instant, time.Time)
}

// Self is the status of this node.
type Self struct {
	peer.NodeStatus
	NotReady              string // why the node is not ready for calls; "": it is
	MaxKeys, Leases       int
	TableTaken, TableUsed int64 // bytes of the table of keys: allocated, and those of them in use
}

type page struct {
	admin Admin
	node  Node
	log   *slog.Logger
}

// New returns the handler of the page. It accepts GET, and POST with the form; admin answers both.
func New(admin Admin, node Node, log *slog.Logger) http.Handler {
	return &page{admin, node, log}
}

var (
	//go:embed page.html
	layout string
	//go:embed page.css
	style string

	parsed = template.Must(template.New("page").Funcs(template.FuncMap{
		"grouped": grouped, "brief": health.Brief, "size": size, "callLimits": func() string { return limits.CallLimitsLabel },
	}).Parse(layout))

	// The browser may load and run nothing. It accepts the style of the page by its hash.
	policy = "default-src 'none'; style-src 'sha256-" + fingerprint(style) + "'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'"

	crossOrigin = http.NewCrossOriginProtection()
)

// fingerprint returns the hash of s as a Content-Security-Policy has it.
func fingerprint(s string) string {
	sum := sha256.Sum256([]byte(s))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// content is the data of the page's template.
type content struct {
	Style     template.CSS
	Path      string
	Refresh   int // seconds after which the browser loads the page again; 0: never
	At        string
	Self      Self
	Process   int64 // memory of the whole process in bytes
	Members   members
	Ring      ring
	Decisions decisions
	Limited   limited
	Answer    *keyAnswer // nil: the form was not sent
}

// ServeHTTP serves the page. It refuses a form that another site made the browser send.
func (p *page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	setSecurityHeaders(w.Header())
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		p.write(w, r, nil, http.StatusOK)
	case http.MethodPost:
		if err := crossOrigin.Check(r); err != nil {
			http.Error(w, "the form was submitted from another site", http.StatusForbidden)
			return
		}
		answer, code := p.inspectKey(w, r)
		p.write(w, r, answer, code)
	default:
		w.Header().Set("Allow", "GET, HEAD, POST")
		http.Error(w, "this page accepts only GET, HEAD and POST", http.StatusMethodNotAllowed)
	}
}

// setSecurityHeaders sets the headers that restrict what a browser may do with the page.
//
// Referrer-Policy must not be no-referrer. Browsers would then send the form with the origin null, and over plain HTTP
// the form could not be distinguished from one of another site.
func setSecurityHeaders(h http.Header) {
	h.Set("Content-Security-Policy", policy)
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
}

// write renders the page with status code. It renders into memory first, so that an error does not leave half a page. answer is
// the result of the form, nil if none was sent. It blocks while it asks the members.
func (p *page) write(w http.ResponseWriter, r *http.Request, answer *keyAnswer, code int) {
	now, wall := p.node.Clock()
	owners, holders := p.node.Placement()
	c := content{
		Style: template.CSS(style), Path: Path, At: wall.UTC().Format("2006-01-02 15:04:05 UTC"), Self: p.node.Self(), Process: processMemory(),
		Members: p.members(r.Context()), Ring: drawRing(owners, holders), Decisions: p.decisions(now),
		Limited: p.limited(r.Context(), wall), Answer: answer,
	}
	if r.Method == http.MethodGet {
		c.Refresh = refresh(r)
	}
	var b bytes.Buffer
	if err := parsed.Execute(&b, c); err != nil {
		p.log.LogAttrs(r.Context(), slog.LevelError, "could not render the status page", slog.String("error", err.Error()))
		http.Error(w, "could not render the page. See the node's log", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(code)
	_, _ = w.Write(b.Bytes())
}

// refresh returns the value of ?refresh=N in seconds, 0 if it is not from 1 to 3600.
func refresh(r *http.Request) int {
	n, err := strconv.Atoi(r.URL.Query().Get("refresh"))
	if err != nil || n < 1 || n > 3600 {
		return 0
	}
	return n
}

// processMemory returns how many bytes the Go runtime has from the operating system, without those it gave back.
func processMemory() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64() - s[1].Value.Uint64())
}
