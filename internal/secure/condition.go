package secure

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"
)

// A FaultKind classifies a Fault.
type FaultKind int

// The kinds of faults.
const (
	// FileRejected means that a file can't be read or used. Its previous contents stay in use.
	FileRejected FaultKind = iota + 1
	// CertificateInvalid means that a certificate has expired, isn't valid yet, or would be rejected by other nodes.
	CertificateInvalid
	// CertificateExpiring means that a certificate is still valid, but past its [Expiry.RenewBy].
	CertificateExpiring
)

// A Fault is something about credential files that an operator has to fix.
type Fault struct {
	Kind  FaultKind
	Cause string // names the file
}

// A Condition is the state of the credential files of one port or client.
type Condition struct {
	Name   string // of the port or client, as in the label "port" of metrics
	Expiry Expiry
	Faults []Fault
}

// HasRejectedFile reports whether one of the faults is a FileRejected.
func (c Condition) HasRejectedFile() bool {
	return slices.ContainsFunc(c.Faults, func(f Fault) bool { return f.Kind == FileRejected })
}

// A Summary is a fault in words for operators.
type Summary struct {
	Kind FaultKind
	Text string
}

var faultFormats = map[FaultKind]string{
	FileRejected:        "a credential file for %s was rejected, so its previous contents stay in use. Fix it before a restart: %s",
	CertificateInvalid:  "a certificate for %s is not valid, so new TLS connections fail. Replace it: %s",
	CertificateExpiring: "a certificate for %s expires soon. Renew it: %s",
}

// Summarize returns a sentence for each fault. Ports that share a file share the sentence.
func Summarize(conditions []Condition) (all []Summary) {
	var faults []Fault
	users := map[Fault][]string{}
	for _, c := range conditions {
		for _, f := range c.Faults {
			if users[f] == nil {
				faults = append(faults, f)
			}
			users[f] = append(users[f], c.Name)
		}
	}
	for _, f := range faults {
		all = append(all, Summary{f.Kind, fmt.Sprintf(faultFormats[f.Kind], strings.Join(users[f], ", "), f.Cause)})
	}
	return all
}

// Condition returns the state of the port's files as of the last reload. It reads no file.
func (g *Guard) Condition() Condition {
	return Condition{Name: g.Name, Expiry: g.Expiry(), Faults: g.files.faults(time.Now())}
}

// Condition returns the state of the client's certificates under the given name. c may be nil.
func (c *Credentials) Condition(name string) Condition {
	if c == nil {
		return Condition{Name: name}
	}
	c.refresh()
	return Condition{Name: name, Expiry: c.Expiry(), Faults: c.files.faults(time.Now())}
}

// Inspect reads d's files as a restart would, and returns their state under the given name. It is for
// files that are reloaded only when a call needs them, where an idle client would miss a fault.
func (d Dialer) Inspect(name string) Condition {
	c := Condition{Name: name}
	if d.TokenFile != "" && !isPipe(d.TokenFile) {
		if _, err := firstToken(d.TokenFile); err != nil {
			c.Faults = append(c.Faults, Fault{FileRejected, err.Error()})
		}
	}
	for _, p := range d.parts() {
		if p.hasPipe() {
			continue
		}
		files := store{log: slog.New(slog.DiscardHandler), parts: []*part{p}}
		if err := files.open(); err != nil {
			c.Faults = append(c.Faults, Fault{FileRejected, err.Error()})
			continue
		}
		c.Expiry, c.Faults = c.Expiry.earliest(files.expiry()), append(c.Faults, files.faults(time.Now())...)
	}
	return c
}

// isPipe reports whether path is something that can be read only once, such as a shell's <(command).
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

func (p *part) hasPipe() bool { return slices.ContainsFunc(p.paths, isPipe) }

// faults is safe for concurrent use.
func (s *store) faults(now time.Time) (all []Fault) {
	m := s.current()
	for _, p := range s.parts {
		if cause := p.rejection.Load(); cause != nil {
			all = append(all, Fault{FileRejected, *cause})
		}
		if err := p.problem(m, now); err != nil {
			all = append(all, Fault{CertificateInvalid, err.Error()})
		} else if c := p.dueForRenewal(m, now); c != nil {
			cause := fmt.Sprintf("%s: the certificate of %q expires at %s", p.paths[0], nameOf(c), c.NotAfter.UTC().Format(time.RFC3339))
			all = append(all, Fault{CertificateExpiring, cause})
		}
	}
	return all
}
