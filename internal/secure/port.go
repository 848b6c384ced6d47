package secure

import (
	"errors"
	"fmt"
	"strings"
)

// A Port configures who may use a port, and how. The zero value accepts everybody, in plain text.
type Port struct {
	Name string // the prefix of its flags, such as "admin"; for errors and logs

	Cert, Key string   // files in PEM: the port's certificate; "": plain text
	CA        string   // file in PEM: the authorities that sign callers' certificates; "": callers need none
	Allow     []string // names, DNS or URI, one of which a caller's certificate must have; none: any
	Probed    bool     // callers without a certificate may ask for health
	// Public means that clients are programs of others, which cannot all be updated: they may use TLS 1.2 and resume sessions.
	Public    bool
	TokenFile string // tokens, one a line, of which a caller may show one in place of a certificate

	// Hosts are further names of this machine, which a port without credentials accepts in the Host header.
	Hosts []string

	// LikeRatelimit means that the port accepts the callers that envoyproxy/ratelimit does: those with TLS 1.2, which is Envoy's default, and
	// those whose certificate has a wildcard that covers a name of Allow.
	LikeRatelimit bool

	// Nodes means that other nodes call. They replace their connections as soon as both ends have new files, so a
	// connection survives the end of its certificate, and for some minutes the withdrawal of its authority.
	Nodes bool

	Mode Mode // whether a port with Cert takes plain text too; "": RequireTLS
}

// parts returns a part for each group of files that the port names, none of them read yet; nil without files. Authorities come
// first, as a new certificate may need the new authorities.
func (p Port) parts() (parts []*part) {
	if p.CA != "" {
		parts = append(parts, authoritiesPart(p.CA))
	}
	switch {
	case p.Cert != "" && p.Nodes:
		parts = append(parts, nodePairPart(p.Cert, p.Key))
	case p.Cert != "":
		parts = append(parts, pairPart(p.Cert, p.Key))
	}
	if p.TokenFile != "" {
		parts = append(parts, tokensPart(p.TokenFile))
	}
	return parts
}

// Encrypted reports whether the port speaks TLS.
func (p Port) Encrypted() bool { return p.Cert != "" }

// Authenticated reports whether callers need a certificate or a token.
func (p Port) Authenticated() bool { return p.CA != "" || p.TokenFile != "" }

// validate returns an error if fields contradict each other, a name cannot be matched, or the mode is unknown. It reads no file.
func (p Port) validate() error {
	switch {
	case (p.Cert == "") != (p.Key == ""):
		return errors.New("the certificate or its private key is missing: set both or neither")
	case p.CA != "" && p.Cert == "":
		return errors.New("the port's own certificate and key are missing: a port needs them in order to require client certificates")
	case len(p.Allow) > 0 && p.CA == "":
		return errors.New("the CA file is missing: a list of allowed names needs a CA that verifies the callers' certificates")
	}
	for _, name := range p.Allow {
		if err := validName(name); err != nil {
			return err
		}
	}
	return p.validateMode()
}

// validName returns an error unless name is a URI or a DNS name, which may begin with "*." for any one label.
func validName(name string) error {
	if rest := strings.TrimPrefix(name, "*."); name == "" || strings.ContainsAny(rest, "* \t,") {
		return fmt.Errorf("%q must be a DNS name (optionally starting with *.) or a URI", name)
	}
	return nil
}

// matches reports whether a certificate's name fits allowed, an entry of Allow. A leading "*." in allowed stands for exactly one
// label. Case counts only in URIs.
func matches(allowed, name string) bool {
	if suffix, any := strings.CutPrefix(allowed, "*"); any {
		label, ok := strings.CutSuffix(strings.ToLower(name), strings.ToLower(suffix))
		return ok && label != "" && !strings.Contains(label, ".")
	}
	if strings.Contains(allowed, "://") {
		return allowed == name
	}
	return strings.EqualFold(allowed, name)
}
