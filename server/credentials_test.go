package server_test

import (
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
)

// An identity is one kind of certificate, such as those of gateways. It has an old and a new authority, the file with
// the authorities that others trust, and the file pair that its owners use.
type identity struct {
	t        *testing.T
	old, new *pkitest.Authority
	trusted  string
	pair     pkitest.Pair
	name     string
}

func newIdentity(t *testing.T, name string) *identity {
	i := &identity{t: t, old: pkitest.New(t, "old "+name), new: pkitest.New(t, "new "+name), name: name + ".test"}
	i.trusted = filepath.Join(t.TempDir(), "ca.pem")
	pkitest.Copy(t, i.trusted, i.old.File)
	i.pair = i.old.Issue(i.name)
	return i
}

func (i *identity) trustBoth() { pkitest.Copy(i.t, i.trusted, i.old.File, i.new.File) }

func (i *identity) renew() { i.new.IssueTo(i.pair, time.Hour, i.name) }

func (i *identity) trustNew() { pkitest.Copy(i.t, i.trusted, i.new.File) }

// A secret is one kind of token. One file has the tokens that are accepted, another the token that clients send.
type secret struct {
	t            *testing.T
	known, shown string
	last         []*atomic.Pointer[string] // that each client has shown
}

func newSecret(t *testing.T) *secret {
	s := &secret{t: t, known: filepath.Join(t.TempDir(), "known"), shown: filepath.Join(t.TempDir(), "shown")}
	pkitest.Write(t, s.known, []byte(oldToken+"\n"))
	pkitest.Write(t, s.shown, []byte(oldToken+"\n"))
	return s
}

func (s *secret) trustBoth() { pkitest.Write(s.t, s.known, []byte(oldToken+"\n"+newToken+"\n")) }

func (s *secret) renew() { pkitest.Write(s.t, s.shown, []byte(newToken+"\n")) }

func (s *secret) trustNew() { pkitest.Write(s.t, s.known, []byte(newToken+"\n")) }

// token returns a function that returns the token to send.
func (s *secret) token() func() string {
	token, err := secure.Dialer{TokenFile: s.shown}.Token()
	if err != nil {
		s.t.Fatal(err)
	}
	last := new(atomic.Pointer[string])
	s.last = append(s.last, last)
	return func() string {
		t := token()
		last.Store(&t)
		return t
	}
}

// replaced reports whether every client sends the new token.
func (s *secret) replaced() bool {
	return !slices.ContainsFunc(s.last, func(last *atomic.Pointer[string]) bool { return *last.Load() != newToken })
}
