package address

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/resolver"
)

// TargetOptions say which targets are valid.
type TargetOptions struct {
	UsualPort string // for the address that an error suggests
	// AnyPort allows a target without a port, for which gRPC uses 443. Set it if the connection may use TLS or a dialer
	// of the caller's own.
	AnyPort bool
	// Resolves reports whether the caller has a resolver of its own for a scheme. nil: it has none. Resolvers that are
	// registered with gRPC are known without it.
	Resolves func(scheme string) bool
}

// Targets returns the targets in list, as List separates them. It returns an error if there is none, or the error of
// the first that Target refuses.
func Targets(list string, o TargetOptions) ([]string, error) {
	targets := List(list)
	if len(targets) == 0 {
		return nil, Target("", o)
	}
	for _, target := range targets {
		if err := Target(target, o); err != nil {
			return nil, err
		}
	}
	return targets, nil
}

// Target returns an error if gRPC could not connect to s. Valid are host:port, and targets whose scheme has a
// resolver, such as dns:///name:7070 or unix:/run/sluice.sock. Target neither connects nor looks names up.
func Target(s string, o TargetOptions) error {
	scheme, endpoint, ok := strings.Cut(s, ":")
	scheme = strings.ToLower(scheme)
	if !ok || !o.resolves(scheme) {
		return explain(s, o.UsualPort, o.checkEndpoint(s))
	}
	authority := ""
	if rest, ok := strings.CutPrefix(endpoint, "//"); ok {
		authority, endpoint, _ = strings.Cut(rest, "/")
	} else {
		endpoint = strings.TrimPrefix(endpoint, "/")
	}
	switch scheme {
	case "dns":
		if endpoint == "" && authority != "" {
			return wrongTarget(s, errors.New("has a DNS server but no host"), suggest("dns:///", authority, o.UsualPort))
		}
		endpoint, _, _ = strings.Cut(endpoint, "?")
		return wrongTarget(s, o.checkEndpoint(endpoint), suggest("dns:///", endpoint, o.UsualPort))
	case "passthrough":
		if endpoint == "" || !o.AnyPort && !strings.HasPrefix(endpoint, "unix:") {
			return wrongTarget(s, o.checkEndpoint(endpoint), suggest("passthrough:///", authority+endpoint, o.UsualPort))
		}
	case "unix", "unix-abstract":
		if authority != "" {
			return wrongTarget(s, errors.New("has a host in front of its path"), scheme+":///"+authority[strings.LastIndexByte(authority, '@')+1:]+"/"+endpoint)
		}
	}
	if authority+endpoint == "" {
		return fmt.Errorf("%q has no address to connect to", s)
	}
	return nil
}

func (o *TargetOptions) resolves(scheme string) bool {
	return resolver.Get(scheme) != nil || o.Resolves != nil && o.Resolves(scheme)
}

// checkEndpoint returns an error if s is not host:port as these options allow it. An empty host means this machine.
// The error continues a sentence that begins with s.
func (o *TargetOptions) checkEndpoint(s string) error {
	_, port, err := split(s)
	switch {
	case errors.Is(err, errNoPort) && o.AnyPort && !strings.HasSuffix(s, ":"):
		return nil
	case err == nil && port == 0:
		return errPortRange
	}
	return err
}

// wrongTarget returns err with s in front and instead, the suggested target, behind. It returns nil if err is nil.
func wrongTarget(s string, err error, instead string) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%q %w: write %s", Redact(s), err, instead)
}
