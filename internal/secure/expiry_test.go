package secure

import (
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/pkitest"
)

// A certificate should be replaced when a sixth of its lifetime is left, 14 days at most.
func TestRenewBy(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	ca := pkitest.NewUntil(t, "nodes", 3650*day)
	for _, c := range []struct{ lifetime, ahead time.Duration }{{6 * time.Hour, time.Hour}, {60 * day, 10 * day}, {365 * day, 14 * day}} {
		pair := ca.Issue("node")
		ca.IssueFrom(pair, 0, c.lifetime, "node")
		g, err := Open(Port{Name: "grpc", Cert: pair.Cert, Key: pair.Key}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		e := g.Expiry()
		if got := e.At.Sub(e.RenewBy); got.Round(time.Minute) != c.ahead {
			t.Errorf("one for %v should be replaced %v ahead, want %v", c.lifetime, got, c.ahead)
		}
	}
	if g, err := Open(Port{Name: "grpc"}, slog.New(slog.DiscardHandler)); err != nil || !g.Expiry().At.IsZero() {
		t.Errorf("a port without certificates: %v, %v", g.Expiry(), err)
	}
}

// A certificate that is about to expire is reported once, and the one that follows it when its own time comes.
func TestExpiringCertificateIsReported(t *testing.T) {
	t.Parallel()
	ca := pkitest.New(t, "nodes")
	pair := ca.Issue("node")
	log := new(strings.Builder)
	g, err := Open(Port{Name: "grpc", Cert: pair.Cert, Key: pair.Key}, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	reports := func() int {
		for range 3 {
			_ = g.reload(false)
		}
		return strings.Count(log.String(), "expires soon")
	}
	if got := reports(); got != 0 {
		t.Errorf("a new certificate: %d reports\n%s", got, log)
	}
	ca.IssueFrom(pair, -10*time.Hour, time.Hour, "node")
	if got := reports(); got != 1 {
		t.Errorf("one that expires soon: %d reports, want one\n%s", got, log)
	}
	ca.IssueFrom(pair, -10*time.Hour, 90*time.Minute, "node")
	if got := reports(); got != 2 {
		t.Errorf("another that expires soon: %d reports, want two\n%s", got, log)
	}
}

// The alert about an expired certificate reads At.
func TestACAThatIsDueDoesNotHideAnEarlierExpiry(t *testing.T) {
	t.Parallel()
	ca := pkitest.NewUntil(t, "nodes", time.Hour)
	pair := ca.Issue("node")
	ca.IssueFrom(pair, -time.Hour, -time.Minute, "node")
	g, err := Open(Port{Cert: pair.Cert, Key: pair.Key, CA: ca.File}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if e := g.Expiry(); e.At.After(time.Now()) || e.RenewBy.After(time.Now().Add(-time.Hour)) {
		t.Errorf("got %+v, want the certificate's expiry and the CA's renewal", e)
	}
}

// A node's certificate that was valid is judged again at other times, and when the CAs change.
func TestAVerifiedCertificateBecomesInvalid(t *testing.T) {
	t.Parallel()
	ca, other := pkitest.NewUntil(t, "nodes", time.Hour), pkitest.New(t, "other")
	pair := ca.IssueUntil(3*time.Hour, "node")
	trusted := filepath.Join(t.TempDir(), "ca.pem")
	pkitest.Copy(t, trusted, ca.File, other.File)
	g, err := Open(Port{Name: "peer", Cert: pair.Cert, Key: pair.Key, CA: trusted, Nodes: true}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	isInvalidIn := func(d time.Duration) bool {
		return slices.ContainsFunc(g.files.faults(time.Now().Add(d)), func(f Fault) bool { return f.Kind == CertificateInvalid })
	}
	if isInvalidIn(0) || isInvalidIn(30*time.Minute) {
		t.Error("it is invalid while its CA is valid")
	}
	if !isInvalidIn(2 * time.Hour) {
		t.Error("it is valid after its CA has expired")
	}
	pkitest.Copy(t, trusted, other.File)
	if err := g.reload(true); err != nil {
		t.Fatal(err)
	}
	if !isInvalidIn(30 * time.Minute) {
		t.Error("it is valid after its CA was withdrawn")
	}
}
