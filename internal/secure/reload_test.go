package secure_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testlog"
)

// watched is a guard in virtual time that reads its files again.
type watched struct {
	*secure.Guard
	log *testlog.Log
}

func watch(t *testing.T, p secure.Port) watched {
	t.Helper()
	p.Name = "grpc"
	log := new(testlog.Log)
	g, err := secure.Open(p, log.Logger(slog.LevelInfo))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	watching.Go(func() { g.Watch(ctx) })
	t.Cleanup(func() {
		stop()
		watching.Wait()
	})
	return watched{g, log}
}

// pass lets enough time go by for new files to be read.
func pass(d time.Duration) {
	synctest.Sleep(d)
}

// shows returns the certificate that a new connection is shown.
func (w watched) shows(t *testing.T, a *pkitest.Authority) string {
	t.Helper()
	config := a.Client(nil)
	config.InsecureSkipVerify = true // whether it is good is not asked here
	_, conn, _ := handshake(t, w.Guard, config)
	if err := conn.client.Handshake(); err != nil {
		t.Fatal(err)
	}
	return string(conn.client.ConnectionState().PeerCertificates[0].Raw)
}

func (w watched) reloads(t *testing.T, applied, refused uint64) {
	t.Helper()
	if a, r := w.Reloads(); a != applied || r != refused {
		t.Errorf("applied %d, refused %d; want %d, %d", a, r, applied, refused)
	}
}

// What is of no use does not replace what is good, and holds up no other file of the port.
func TestAGoodCertificateStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := pkitest.New(t, "ours")
		other := a.Issue("other.test")
		for what, test := range map[string]struct {
			replace func(own pkitest.Pair)
			says    []string
		}{
			"an expired one":  {func(own pkitest.Pair) { a.IssueTo(own, -time.Hour, "new.test") }, []string{"cert.pem", "new.test", "expired at 1999-12-31T23:"}},
			"one of tomorrow": {func(own pkitest.Pair) { a.IssueFrom(own, 24*time.Hour, 48*time.Hour, "new.test") }, []string{"cert.pem", "not valid before 2000-01-02T"}},
			"another's key":   {func(own pkitest.Pair) { pkitest.Copy(t, own.Key, other.Key) }, []string{"key.pem", "private key does not match"}},
			"an empty file":   {func(own pkitest.Pair) { pkitest.Write(t, own.Cert, nil) }, []string{"cert.pem", "failed to find any PEM data"}},
			"an expired issuer": {func(own pkitest.Pair) {
				a.AuthorityUntil(-time.Minute, "between").IssueChainTo(own, time.Hour, "new.test")
			}, []string{"cert.pem", "between", "expired at"}},
		} {
			own := a.Issue("node.test")
			tokens := pkitest.Write(t, filepath.Join(t.TempDir(), "tokens"), []byte("the token of yesterday\n"))
			w := watch(t, secure.Port{Cert: own.Cert, Key: own.Key, TokenFile: tokens})
			before := w.shows(t, a)
			test.replace(own)
			pkitest.Write(t, tokens, []byte("the token of today\n"))
			pass(5 * time.Second)
			if w.shows(t, a) != before {
				t.Errorf("%s: the good certificate is shown no more", what)
			}
			if !w.Knows("the token of today") {
				t.Errorf("%s: the new token is not known", what)
			}
			for _, says := range test.says {
				if !strings.Contains(w.log.String(), says) {
					t.Errorf("%s: the log does not say %q: %s", what, says, w.log)
				}
			}
			if n := strings.Count(w.log.String(), "level=WARN"); n != 1 {
				t.Errorf("%s: %d warnings, want 1: %s", what, n, w.log)
			}
			w.reloads(t, 1, 1)
			a.IssueTo(own, time.Hour, "node.test")
			pass(3 * time.Second)
			if w.shows(t, a) == before {
				t.Errorf("%s: a good one that came later is not shown", what)
			}
			w.reloads(t, 2, 1)
		}
	})
}

// A node's certificate that other nodes would refuse does not replace a good one, until its authority is known too.
func TestACertificateThatOtherNodesRefuse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, next := pkitest.New(t, "ours"), pkitest.New(t, "next")
		own := a.Issue("node.test")
		trusted := filepath.Join(t.TempDir(), "ca.pem")
		pkitest.Copy(t, trusted, a.File)
		w := watch(t, secure.Port{Cert: own.Cert, Key: own.Key, CA: trusted, Nodes: true})
		next.IssueTo(own, time.Hour, "node.test")
		pass(5 * time.Second)
		w.reloads(t, 0, 1)
		if says := "other nodes would reject the certificate"; !strings.Contains(w.log.String(), says) {
			t.Errorf("the log does not say %q: %s", says, w.log)
		}
		pkitest.Copy(t, trusted, a.File, next.File)
		pass(3 * time.Second)
		w.reloads(t, 2, 1)
	})
}

// A certificate that is not valid yet is taken when it is; one that has expired if the one before has too.
func TestWhatIsNoWorseIsTaken(t *testing.T) {
	shorttest.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		a := pkitest.New(t, "ours")
		own := a.Issue("node.test")
		w := watch(t, secure.Port{Cert: own.Cert, Key: own.Key})
		first := w.shows(t, a)
		a.IssueFrom(own, time.Minute, time.Hour, "node.test")
		pass(50 * time.Second)
		if w.shows(t, a) != first {
			t.Error("a certificate is shown that is not valid yet")
		}
		pass(15 * time.Second)
		second := w.shows(t, a)
		if second == first {
			t.Error("a certificate that has become valid is not shown")
		}
		pass(time.Hour)
		if !strings.Contains(w.log.String(), "in use are not valid") {
			t.Errorf("the log does not say that the certificate in use has expired: %s", w.log)
		}
		a.IssueTo(own, -time.Minute, "node.test")
		pass(3 * time.Second)
		if w.shows(t, a) == second {
			t.Error("of two expired certificates the older is shown")
		}
	})
}

// Authorities that have all expired would keep every caller out.
func TestGoodAuthoritiesStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, expired := pkitest.New(t, "ours"), pkitest.NewUntil(t, "gone", -time.Minute)
		own, caller := a.Issue("node.test"), a.Issue("gw.test")
		trusted := filepath.Join(t.TempDir(), "ca.pem")
		pkitest.Copy(t, trusted, a.File)
		w := watch(t, secure.Port{Cert: own.Cert, Key: own.Key, CA: trusted})
		pkitest.Copy(t, trusted, expired.File)
		pass(3 * time.Second)
		if _, _, err := handshake(t, w.Guard, a.Client(&caller)); err != nil {
			t.Errorf("a caller of the authority that was good: %v", err)
		}
		if !strings.Contains(w.log.String(), "contains no valid CA certificate") {
			t.Errorf("the log says %s", w.log)
		}
		w.reloads(t, 0, 1)
	})
}

// An existing installation goes on starting, and says what is wrong.
func TestAnExpiredCertificateAtTheStart(t *testing.T) {
	a := pkitest.New(t, "ours")
	own := a.IssueUntil(-time.Minute, "node.test")
	log := new(testlog.Log)
	if _, err := secure.Open(secure.Port{Name: "admin", Cert: own.Cert, Key: own.Key}, log.Logger(slog.LevelInfo)); err != nil {
		t.Fatal(err)
	}
	for _, says := range []string{"level=WARN", "port=admin", own.Cert, "expired at"} {
		if !strings.Contains(log.String(), says) {
			t.Errorf("the log does not say %q: %s", says, log)
		}
	}
}

// A file is written in steps: what is there in between does not count.
func TestHalfWrittenFilesDoNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tokens := pkitest.Write(t, filepath.Join(t.TempDir(), "tokens"), []byte("the first of the tokens\nthe second of the tokens\n"))
		w := watch(t, secure.Port{TokenFile: tokens})
		pass(500 * time.Millisecond)
		pkitest.Write(t, tokens, []byte("the first of the tokens\n"))
		pass(time.Second)
		pkitest.Write(t, tokens, []byte("the first of the tokens\nthe second of the tokens\nthe third of the tokens\n"))
		pass(time.Second)
		if !w.Knows("the second of the tokens") {
			t.Error("a token was lost while its file was written")
		}
		pass(time.Second)
		if !w.Knows("the third of the tokens") {
			t.Error("the new token is not known")
		}
		w.reloads(t, 1, 0)
	})
}

// A connection is asked to leave before it is closed, with time for what is under way.
func TestFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		left, ended := make(chan time.Duration, 1), make(chan time.Duration, 1)
		var f secure.Follower
		f.Start(func() bool { return time.Since(began) >= time.Minute },
			func() { left <- time.Since(began) }, func() { ended <- time.Since(began) })
		asked, closed := <-left, <-ended
		if asked < time.Minute || asked > time.Minute+10*time.Second || closed != asked+secure.Grace {
			t.Errorf("asked to leave after %v, closed after %v", asked, closed)
		}
		f.Stop()

		var stopped secure.Follower
		stopped.Start(func() bool { return true }, func() { t.Error("left after Stop") }, func() { t.Error("closed after Stop") })
		stopped.Stop()
		stopped.Stop()
		pass(time.Hour)
	})
}

// On the port of nodes a certificate that runs out ends no connection; a withdrawn authority does.
func TestOutdated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, keep := range []bool{false, true} {
			a, next := pkitest.New(t, "ours"), pkitest.New(t, "next")
			own, caller := a.Issue("node.test"), a.IssueUntil(time.Minute, "gw.test")
			trusted := filepath.Join(t.TempDir(), "ca.pem")
			pkitest.Copy(t, trusted, a.File)
			w := watch(t, secure.Port{Cert: own.Cert, Key: own.Key, CA: trusted, Nodes: keep})
			c := w.Caller()
			state, _, err := handshake(t, w.Guard, a.Client(&caller))
			if err != nil {
				t.Fatal(err)
			}
			pass(50 * time.Second)
			if c.Outdated(state) {
				t.Error("a good certificate is outdated")
			}
			pass(15 * time.Second)
			if c.Outdated(state) == keep {
				t.Errorf("of nodes: %v; an expired one is outdated: %v", keep, !keep)
			}
			pkitest.Copy(t, trusted, next.File)
			pass(3 * time.Second)
			if !c.Outdated(state) {
				t.Error("one whose authority was withdrawn is not outdated")
			}
		}
	})
}
