package secure

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// A separation refuses files by which one authority would sign the callers of an inner and of an outer port.
type separation struct {
	mu           sync.Mutex // held while a guard of either side changes to new files
	inner, outer []*Guard
}

var errShared = errors.New("so those callers could connect to both ports: list the allowed certificate names")

// KeepApart returns an error that names two ports, one of each list, if the same authority signs the callers of
// both: a caller of the outer port could then use the inner one. Inner ports with a list of allowed names are left
// out. From then on, reloaded files that would give two such ports a common authority are refused. KeepApart must be
// called before Watch, and at most once for a guard.
func KeepApart(inner, outer []*Guard) error {
	b := &separation{outer: outer}
	for _, g := range inner {
		if len(g.Allow) == 0 {
			b.inner = append(b.inner, g)
		}
	}
	for _, g := range b.inner {
		if err := b.check(g, g.current()); err != nil {
			return err
		}
	}
	for _, side := range [][]*Guard{b.inner, b.outer} {
		for _, g := range side {
			g.separation = b
		}
	}
	return nil
}

// check returns an error if an inner and an outer port would have an authority in common if g used m. It changes nothing. m is
// what g is about to use; other guards count with their current contents. Once the guards are watched, the caller holds b.mu.
func (b *separation) check(g *Guard, m *material) error {
	of := func(other *Guard) *material {
		if other == g {
			return m
		}
		return other.current()
	}
	for _, inner := range b.inner {
		for _, outer := range b.outer {
			if of(inner).sharesAuthority(of(outer)) {
				return fmt.Errorf("%s: this port trusts a CA that also signs the certificates of %s callers, %w", inner.Name, outer.Name, errShared)
			}
		}
	}
	return nil
}

var errForCalling = fmt.Errorf("%w: the client certificate is one for calling the node, and this port's allow list doesn't have its full name", ErrForbidden)

// Exclude makes g reject the certificates that are meant for the outer ports. KeepApart can't see all
// of them: a wildcard in g.Allow may cover a caller's name, and a caller may bring along the
// certificates that link its CA to g's. Call it before g is used.
func (g *Guard) Exclude(outer ...*Guard) { g.excluded = outer }

// admits returns an error unless the holder of a verified chain, with the leaf first, may use the port.
func (g *Guard) admits(chain []*x509.Certificate) error {
	if err := g.allows(chain[0]); err != nil {
		return err
	}
	inFull := slices.ContainsFunc(g.Allow, func(name string) bool { return !strings.HasPrefix(name, "*") && hasName(chain[0], name) })
	claims := func(outer *Guard) bool {
		// A port without a list accepts the operators' certificates too, so g's list tells them apart.
		return (len(outer.Allow) > 0 || len(g.Allow) == 0) && outer.wouldAccept(chain)
	}
	if !inFull && slices.ContainsFunc(g.excluded, claims) {
		return errForCalling
	}
	return nil
}

// wouldAccept reports whether a chain has one of the port's CAs and allowed names.
func (g *Guard) wouldAccept(chain []*x509.Certificate) bool {
	m := g.current()
	if m.authorities == nil || g.allows(chain[0]) != nil {
		return false
	}
	_, err := m.verify(chain, x509.ExtKeyUsageClientAuth, time.Now())
	return err == nil
}
