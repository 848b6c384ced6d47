package secure

import (
	"bytes"
	"crypto/x509"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"
)

// A part is a group of files that change together, such as a certificate and its key.
type part struct {
	paths []string
	// parse sets the part's fields of m. Its error names the file.
	parse func(m *material, contents [][]byte) error
	// invalid returns an error if the part's fields of m cannot be used at a time, as they have expired. nil: never.
	invalid func(m *material, now time.Time) error
	// certificates returns those whose expiry makes the part invalid. nil: it has none.
	certificates func(m *material) []*x509.Certificate

	readOnce  bool                   // a file is a pipe
	rejection atomic.Pointer[string] // why the files on disk are not in use; nil: they are

	used     [][]byte // contents of the files that are in use
	seen     [][]byte // contents that the last reload read and did not use yet; nil: none
	seenErr  string   // the error of the last reload
	reported string   // the last logged error of contents that were not used
	expired  string   // the last logged error of those in use

	expiring time.Time // the end of the last certificate that was logged as due for renewal
}

// read returns the contents of the part's files, in the order of paths. It changes nothing in p. It stops at the first file that
// cannot be read, and returns nil and an error with its path.
func (p *part) read() ([][]byte, error) {
	contents := make([][]byte, len(p.paths))
	for i, path := range p.paths {
		var err error
		if contents[i], err = readText(path); err != nil {
			return nil, err
		}
	}
	return contents, nil
}

// settled notes what a reload read, and reports whether the last one read the same. If not, the files may just be being written.
// contents and err are the results of p.read.
func (p *part) settled(contents [][]byte, err error) bool {
	what := ""
	if err != nil {
		what = err.Error()
	}
	if what == p.seenErr && slices.EqualFunc(contents, p.seen, bytes.Equal) {
		return true
	}
	p.seen, p.seenErr, p.reported = contents, what, ""
	return false
}

func (p *part) problem(m *material, now time.Time) error {
	if p.invalid == nil {
		return nil
	}
	return p.invalid(m, now)
}

// A store holds the parsed contents of files, and replaces each part by its newer contents if these are valid. Only
// current, expiry and faults are safe for concurrent use.
type store struct {
	name   string // for the log
	log    *slog.Logger
	parts  []*part
	accept func(*material) error // may complete new material or refuse it with an error; nil: accepts all
	latest atomic.Pointer[material]

	applied, refused atomic.Uint64 // new contents of a part
}

func (s *store) current() *material { return s.latest.Load() }

// open reads the files for the first time. Expired certificates are used all the same, and logged. It returns the first error of
// reading, parsing or accept; current is nil then. s.parts and s.log must be set. Call it once, before s is shared.
func (s *store) open() error {
	m := new(material)
	for _, p := range s.parts {
		contents, err := p.read()
		if err != nil {
			return err
		}
		if err := p.parse(m, contents); err != nil {
			return err
		}
		p.used, p.readOnce = contents, p.hasPipe()
	}
	if s.accept != nil {
		if err := s.accept(m); err != nil {
			return err
		}
	}
	s.latest.Store(m)
	s.reportExpired(time.Now())
	return nil
}

// reload reads the files again, and reports whether it replaced anything. Unless immediately is set, new contents are used only
// once two successive calls have read the same. Contents that cannot be read or used are logged and counted once, the old ones
// stay, and rejected says why. It also warns of expiry. open must have succeeded, and calls must not overlap.
func (s *store) reload(immediately bool) (changed bool, rejected error) {
	now := time.Now()
	for _, p := range s.parts {
		if p.readOnce {
			continue
		}
		contents, err := p.read()
		if err == nil && slices.EqualFunc(contents, p.used, bytes.Equal) {
			p.seen, p.seenErr, p.reported = nil, "", ""
			p.rejection.Store(nil)
			continue
		}
		if !p.settled(contents, err) && !immediately {
			continue
		}
		if err == nil {
			err = s.replace(p, contents, now)
		}
		if err == nil {
			changed = true
			p.rejection.Store(nil)
			s.applied.Add(1)
			s.log.Info("reloaded certificates and tokens", "port", s.name, "files", p.paths)
			continue
		}
		rejected = errors.Join(rejected, err)
		what := err.Error()
		p.rejection.Store(&what)
		if what != p.reported {
			p.reported = what
			s.refused.Add(1)
			s.log.Warn("rejected the new certificates or tokens, keeping the previous ones", "port", s.name, "error", what)
		}
	}
	s.reportExpired(now)
	s.reportExpiring(now)
	return changed, rejected
}

// replace starts to use new contents of a part, or returns an error. Certificates that have expired, or are not valid yet, are
// refused unless those in use are no better. contents are the result of p.read. After an error nothing has changed. Only reload
// may call it, and counts and logs the outcome.
func (s *store) replace(p *part, contents [][]byte, now time.Time) error {
	before := s.current()
	next := *before
	if err := p.parse(&next, contents); err != nil {
		return err
	}
	if err := p.problem(&next, now); err != nil && p.problem(before, now) == nil {
		return err
	}
	if s.accept != nil {
		if err := s.accept(&next); err != nil {
			return err
		}
	}
	p.used = contents
	s.latest.Store(&next)
	return nil
}

// reportExpired logs a warning for each part in use whose certificates are not valid at now, unless it has logged the same at the
// last call. It changes only p.expired. Calls must not overlap with each other or with reload.
func (s *store) reportExpired(now time.Time) {
	for _, p := range s.parts {
		what := ""
		if err := p.problem(s.current(), now); err != nil {
			what = err.Error()
		}
		if what != "" && what != p.expired {
			s.log.Warn("the certificates in use are not valid: connections will fail until you replace them", "port", s.name, "error", what)
		}
		p.expired = what
	}
}
