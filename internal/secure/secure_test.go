package secure_test

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var quiet = slog.New(slog.DiscardHandler)

func TestOpenRefuses(t *testing.T) {
	a := pkitest.New(t, "a")
	p, other := a.Issue("a.test"), a.Issue("b.test")
	file := func(content string) string {
		return pkitest.Write(t, filepath.Join(t.TempDir(), "file"), []byte(content))
	}
	for what, test := range map[string]struct {
		port secure.Port
		says string
	}{
		"no key":           {secure.Port{Cert: p.Cert}, "set both or neither"},
		"no certificate":   {secure.Port{Key: p.Key}, "set both or neither"},
		"only a CA":        {secure.Port{CA: a.File}, "certificate and key are missing"},
		"names without CA": {secure.Port{Cert: p.Cert, Key: p.Key, Allow: []string{"a"}}, "the CA file is missing"},
		"a star inside":    {secure.Port{Cert: p.Cert, Key: p.Key, CA: a.File, Allow: []string{"a.*.b"}}, `"a.*.b"`},
		"an empty name":    {secure.Port{Cert: p.Cert, Key: p.Key, CA: a.File, Allow: []string{""}}, `""`},
		"another's key":    {secure.Port{Cert: p.Cert, Key: other.Key}, other.Key},
		"no file":          {secure.Port{TokenFile: "/none/such"}, "/none/such"},
		"a CA of nothing":  {secure.Port{Cert: p.Cert, Key: p.Key, CA: file("nothing")}, "no PEM certificate"},
		"no token":         {secure.Port{TokenFile: file("\n# none\n")}, "no token"},
		"a short token":    {secure.Port{TokenFile: file("0123456789abcdef\nshort\n")}, "line 2"},
	} {
		test.port.Name = "admin"
		if _, err := secure.Open(test.port, quiet); err == nil || !strings.HasPrefix(err.Error(), "admin: ") || !strings.Contains(err.Error(), test.says) {
			t.Errorf("%s: %v; want an error of the port that says %q", what, err, test.says)
		}
	}
}

// A token is good while the file has it; names are compared label by label.
func TestCheck(t *testing.T) {
	a := pkitest.New(t, "a")
	own := a.Issue("node.test")
	for _, test := range []struct {
		allow, has string
		err        error
	}{
		{"gw.test", "gw.test", nil},
		{"GW.test", "gw.test", nil},
		{"gw.test", "gw.test.evil", secure.ErrForbidden},
		{"gw.test", "evil-gw.test", secure.ErrForbidden},
		{"*.gw.test", "a.gw.test", nil},
		{"*.gw.test", "a.b.gw.test", secure.ErrForbidden},
		{"*.gw.test", "gw.test", secure.ErrForbidden},
		{"spiffe://td/gw", "spiffe://td/gw", nil},
		{"spiffe://td/gw", "spiffe://td/gw/more", secure.ErrForbidden},
	} {
		g, err := secure.Open(secure.Port{Cert: own.Cert, Key: own.Key, CA: a.File, Allow: []string{test.allow}}, quiet)
		if err != nil {
			t.Fatal(err)
		}
		caller := a.Issue(test.has)
		state, _, err := handshake(t, g, a.Client(&caller))
		if err != nil {
			t.Fatal(err)
		}
		if err := g.Caller().Check(state, ""); !errors.Is(err, test.err) {
			t.Errorf("allowed %s, has %s: %v, want %v", test.allow, test.has, err, test.err)
		}
		if err := g.Caller().Check(nil, "anything at all"); !errors.Is(err, secure.ErrUnknown) {
			t.Errorf("without a certificate: %v", err)
		}
	}
}

// A caller reads whether its token is missing, wrong, or sent with the word Bearer twice, and no token.
func TestAnUnknownCallerReadsWhy(t *testing.T) {
	g, err := secure.Open(secure.Port{TokenFile: tokenFile(t, token)}, quiet)
	if err != nil {
		t.Fatal(err)
	}
	for header, want := range map[string]string{
		"": "no client certificate and no token", token: "no client certificate and no token",
		"Bearer another-token": "the token is not valid", "Bearer Bearer " + token: `the token starts with "Bearer"`,
	} {
		err := g.Caller().Check(nil, secure.Bearer(header))
		if !errors.Is(err, secure.ErrUnknown) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), token) || strings.Contains(err.Error(), "another-token") {
			t.Errorf("%q: %v, want %q", header, err, want)
		}
	}
}

func TestBearer(t *testing.T) {
	for header, want := range map[string]string{
		"Bearer abc": "abc", "bearer  abc ": "abc", "BEARER abc": "abc", "Basic abc": "", "Bearer": "", "": "", "Bearerabc": "",
	} {
		if got := secure.Bearer(header); got != want {
			t.Errorf("%q: %q, want %q", header, got, want)
		}
	}
}

// handshake lets a caller come to a guard over memory.
func handshake(t *testing.T, g *secure.Guard, with *tls.Config) (*tls.ConnectionState, *ends, error) {
	t.Helper()
	ours, theirs := net.Pipe()
	t.Cleanup(func() { _, _ = ours.Close(), theirs.Close() })
	with = with.Clone()
	with.ServerName = "node.test"
	client := tls.Client(theirs, with)
	go func() { _ = client.Handshake() }()
	server := tls.Server(ours, g.TLS())
	err := server.Handshake()
	state := server.ConnectionState()
	return &state, &ends{server, client}, err
}

// ends are those of a connection.
type ends struct{ server, client *tls.Conn }

// Links are followed: a ConfigMap's files are links into a folder that is a link, and that one
// is replaced. What is withdrawn is worth nothing any more, also on connections that are open.
func TestFilesBehindLinksAreReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, next := pkitest.New(t, "old"), pkitest.New(t, "new")
		dir := t.TempDir()
		for name, a := range map[string]*pkitest.Authority{"1": old, "2": next} {
			if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
				t.Fatal(err)
			}
			a.IssueTo(pkitest.Pair{Cert: filepath.Join(dir, name, "cert"), Key: filepath.Join(dir, name, "key")}, time.Hour, "node.test")
			ca, err := os.ReadFile(a.File)
			if err != nil {
				t.Fatal(err)
			}
			pkitest.Write(t, filepath.Join(dir, name, "ca"), ca)
			pkitest.Write(t, filepath.Join(dir, name, "tokens"), []byte("the token of folder "+name+"\n"))
		}
		link := func(to string) {
			if err := os.Symlink(to, filepath.Join(dir, "next")); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(filepath.Join(dir, "next"), filepath.Join(dir, "data")); err != nil {
				t.Fatal(err)
			}
		}
		link("1")
		at := func(name string) string { return filepath.Join(dir, "data", name) }
		log := new(testlog.Log)
		g, err := secure.Open(secure.Port{Name: "grpc", Cert: at("cert"), Key: at("key"), CA: at("ca"), TokenFile: at("tokens")}, log.Logger(slog.LevelInfo))
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var watching sync.WaitGroup
		watching.Go(func() { g.Watch(ctx) })
		defer watching.Wait()
		defer stop()

		theirs := old.Issue("gw.test")
		state, _, err := handshake(t, g, old.Client(&theirs))
		if err != nil {
			t.Fatal(err)
		}
		caller := g.Caller()
		if err := caller.Check(state, ""); err != nil {
			t.Fatal(err)
		}
		if caller.Outdated(state) {
			t.Error("a new connection is outdated")
		}
		link("2")
		testwait.Until(t, "the connection is outdated whose authority was withdrawn", func() bool { return caller.Outdated(state) })
		if err := caller.Check(state, ""); err != nil {
			t.Errorf("a call that crosses the request to connect anew: %v", err)
		}
		testwait.Until(t, "the new tokens are known", func() bool { return g.Knows("the token of folder 2") })
		if err := g.Caller().Check(nil, "the token of folder 1"); !errors.Is(err, secure.ErrUnknown) {
			t.Errorf("a token that was withdrawn: %v", err)
		}
		if err := g.Caller().Check(nil, "the token of folder 2"); err != nil {
			t.Errorf("a new token: %v", err)
		}
		pkitest.Write(t, filepath.Join(dir, "2", "tokens"), []byte("short\n"))
		log.Await(t, "keeping the previous ones")
		if err := g.Caller().Check(nil, "the token of folder 2"); err != nil {
			t.Errorf("while the file is bad: %v", err)
		}
		if strings.Contains(log.String(), "folder") {
			t.Errorf("the log has a token: %s", log)
		}
	})
}

// One connection too many is closed at once; when another ends there is room.
func TestLimit(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	log := new(testlog.Log)
	lis := secure.Limit(inner, 2, log.Logger(slog.LevelInfo))
	accepted := make(chan net.Conn)
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			c, err := lis.Accept()
			if err != nil {
				return
			}
			accepted <- c
		}
	})
	defer accepting.Wait()
	defer lis.Close()
	dial := func() net.Conn {
		c, err := net.Dial("tcp", lis.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	dial()
	first := <-accepted
	dial()
	second := <-accepted
	defer second.Close()
	if _, err := dial().Read(make([]byte, 1)); err == nil {
		t.Error("a third was not closed")
	}
	if !strings.Contains(log.String(), "connections=2") {
		t.Errorf("the log says %q", log)
	}
	_, _ = first.Close(), first.Close() // twice counts once
	dial()
	third := <-accepted
	defer third.Close()
	if _, err := dial().Read(make([]byte, 1)); err == nil {
		t.Error("one that was closed twice made room for two")
	}
}

// Behind the limit a connection was once none of the system's: what it was asked of it failed.
func TestLimitedConnectionsAreTheSystems(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	lis := secure.Limit(inner, 1, quiet)
	defer lis.Close()
	dialed, err := net.Dial("tcp", lis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer dialed.Close()
	c, err := lis.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	of, ok := c.(syscall.Conn)
	if !ok {
		t.Fatalf("a %T is no syscall.Conn", c)
	}
	raw, err := of.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	asked := false
	if err := raw.Control(func(uintptr) { asked = true }); err != nil || !asked {
		t.Errorf("asked: %v, %v", asked, err)
	}

	pipe, end := net.Pipe()
	defer end.Close()
	c, err = secure.Limit(only{pipe}, 1, quiet).Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.(syscall.Conn).SyscallConn(); err == nil || !strings.Contains(err.Error(), "*net.pipe") {
		t.Errorf("of a pipe in memory: %v", err)
	}
}

// only is a listener that has one connection.
type only struct{ conn net.Conn }

func (o only) Accept() (net.Conn, error) { return o.conn, nil }
func (o only) Close() error              { return nil }
func (o only) Addr() net.Addr            { return o.conn.LocalAddr() }

// The remedy for a caller whose TLS is too old names the versions that its port takes.
func TestTheRemedyForOldTLSFitsThePort(t *testing.T) {
	for _, test := range []struct {
		port secure.Port
		says string
	}{
		{secure.Port{}, "requires TLS 1.3"},
		{secure.Port{Public: true}, "requires TLS 1.2 or 1.3"},
		{secure.Port{LikeRatelimit: true}, "requires TLS 1.2 or 1.3"},
	} {
		log := new(testlog.Log)
		g, err := secure.Open(test.port, log.Logger(slog.LevelDebug))
		if err != nil {
			t.Fatal(err)
		}
		g.ReportHandshake("192.0.2.1:1", "tls: client offered only unsupported versions: [302 301]")
		if !strings.Contains(log.String(), test.says) {
			t.Errorf("want %q: %s", test.says, log)
		}
	}
}
