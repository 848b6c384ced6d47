// Package address checks network addresses that people write in flags, files and options.
//
// gRPC accepts almost any text as the name of a host. With a wrong address, a client that allows requests when no node
// answers would silently allow all of them. So processes check their addresses when they start. Each error says what
// to write instead. No error contains the user name or password of a URL.
package address

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
)

// Listen returns an error if s is not an address to listen on, host:port. An empty host means all addresses of the
// machine, and port 0 any free port. The error suggests an address, with usualPort if the port in s is missing or
// wrong.
func Listen(s, usualPort string) error {
	_, _, err := split(s)
	return explain(s, usualPort, err)
}

// Dial returns the parts of s, an address to connect to in the form host:port. It does not connect. The error
// suggests an address, with usualPort if the port in s is missing or wrong.
func Dial(s, usualPort string) (host string, port uint16, err error) {
	host, port, err = split(s)
	switch {
	case err != nil:
	case host == "":
		err = errors.New("has no host")
	case port == 0:
		err = errPortRange
	}
	return host, port, explain(s, usualPort, err)
}

// Host returns an error if s is not the name or IP address of a host, without a port. It does not look the name up.
func Host(s string) error {
	err := checkHost(s)
	if err == nil {
		return nil
	}
	host, _, _ := split(repair(s, "1"))
	if host == "" {
		return fmt.Errorf("%q %w: use a host name or an IP address", Redact(s), err)
	}
	return fmt.Errorf("%q %w: write %s", Redact(s), err, host)
}

// List returns the entries of s, which are separated by commas or line breaks, without the white space around them.
// It leaves out empty entries.
func List(s string) []string {
	var parts []string
	for _, part := range strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == '\n' || r == '\r' }) {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// Redact returns the address s without user name, password and query, so that errors and logs may show it.
func Redact(s string) string {
	if at := strings.LastIndex(s, "@"); at >= 0 {
		scheme, _, ok := strings.Cut(s[:at], "://")
		if !ok || strings.Contains(scheme, "@") {
			s = "..." + s[at:]
		} else {
			s = scheme + "://..." + s[at:]
		}
	}
	if query := strings.IndexByte(s, '?'); query >= 0 {
		s = s[:query] + "?..."
	}
	return s
}

var (
	errEmpty     = errors.New("is empty")
	errURL       = errors.New("is a URL")
	errNoPort    = errors.New("has no port")
	errPortRange = errors.New("has a port that is not from 1 to 65535")
)

// explain returns an error for people about the wrong address s, such as `"x" has no port: write x:7070`, or nil if err is
// nil. err must continue a sentence that begins with s, and is wrapped. The suggestion has usualPort if s has no valid port. s
// is shown without user name and password.
func explain(s, usualPort string, err error) error {
	if err == nil {
		return nil
	}
	instead := suggest("", s, usualPort)
	if errors.Is(err, errURL) && encrypted(s) {
		instead += ", and turn on TLS"
	}
	if s == "" {
		return fmt.Errorf("%w: write %s", err, instead)
	}
	return fmt.Errorf("%q %w: write %s", Redact(s), err, instead)
}

// suggest returns the address to write instead of s, with prefix, such as dns:///, in front. If it cannot guess what
// s means, it returns an example.
func suggest(prefix, s, usualPort string) string {
	repaired := repair(s, usualPort)
	if host, _, err := split(repaired); err != nil || host == "" && !strings.Contains(s, ":") {
		return prefix + "host:port, such as " + prefix + "127.0.0.1:" + usualPort
	}
	return prefix + repaired
}

// encrypted reports whether the scheme of url implies TLS.
func encrypted(url string) bool {
	scheme, _, _ := strings.Cut(strings.ToLower(url), "://")
	return scheme == "https" || scheme == "grpcs" || scheme == "rediss"
}

// split returns the parts of s, which has the form host:port. The host may be empty, and the port 0. The error
// continues a sentence that begins with s, as in "is a URL".
func split(s string) (host string, port uint16, err error) {
	switch {
	case s == "":
		return "", 0, errEmpty
	case strings.Contains(s, "://"):
		return "", 0, errURL
	case strings.ContainsFunc(strings.TrimSpace(s), unicode.IsSpace):
		return "", 0, errors.New("contains a space (separate addresses with commas)")
	case strings.Contains(s, "@"):
		return "", 0, errors.New("contains a user name")
	case strings.ContainsAny(s, "/?#"):
		return "", 0, errors.New("contains a path")
	case digits(s):
		return "", 0, errors.New("is a port without a host")
	}
	if ip, ok := bareIP(s); ok {
		if ip.Is6() && !strings.HasPrefix(s, "[") {
			return "", 0, errors.New("is an IPv6 address without brackets and a port")
		}
		return "", 0, errNoPort
	}
	host, text, err := net.SplitHostPort(s)
	if err != nil {
		if !strings.Contains(s, ":") {
			if err := checkHost(s); err != nil {
				return "", 0, err
			}
			return "", 0, errNoPort
		}
		return "", 0, errors.New("is not host:port")
	}
	if host != "" {
		if err := checkHost(host); err != nil {
			return "", 0, err
		}
	}
	port, err = parsePort(text)
	return host, port, err
}

// parsePort returns the number of a port. s is the number, or the name of a service such as http. "0" is valid. The error
// continues a sentence that begins with the address, as in "has no port".
func parsePort(s string) (uint16, error) {
	if s == "" {
		return 0, errNoPort
	}
	if digits(s) {
		n, err := strconv.ParseUint(s, 10, 16)
		if err != nil {
			return 0, errPortRange
		}
		return uint16(n), nil
	}
	n, err := 0, errPortRange
	if unicode.IsLetter(rune(s[0])) {
		n, err = net.LookupPort("tcp", s)
	}
	if err != nil {
		return 0, errors.New("has a port that is not a number")
	}
	return uint16(n), nil
}

// bareIP returns the IP address that s consists of, with or without brackets. It returns false if s is anything else,
// such as an address with a port.
func bareIP(s string) (netip.Addr, bool) {
	if inside, ok := strings.CutPrefix(s, "["); ok {
		s = strings.TrimSuffix(inside, "]")
	}
	ip, err := netip.ParseAddr(s)
	return ip, err == nil && !strings.Contains(ip.Zone(), "]")
}

func digits(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }

// checkHost returns an error if s is neither an IP address nor a possible name of a host. s has neither a port nor brackets.
// The name is not looked up. The error continues a sentence that begins with s.
func checkHost(s string) error {
	if s == "" {
		return errEmpty
	}
	if strings.Contains(s, "://") {
		return errURL
	}
	if strings.Contains(s, ":") {
		if _, err := netip.ParseAddr(s); err != nil {
			return errors.New("is not a valid host")
		}
		return nil
	}
	for _, r := range s {
		switch {
		case unicode.IsLetter(r), unicode.IsDigit(r), unicode.IsMark(r), strings.ContainsRune("-_.", r):
		case unicode.IsSpace(r):
			return errors.New("contains a space")
		default:
			return fmt.Errorf("contains %q", r)
		}
	}
	return nil
}

// repair returns the address that s most likely means, in the form host:port. The result may still be invalid. It drops
// scheme, user, path and quotes, takes a number alone for a port of 127.0.0.1, and puts usualPort in place of a port that is
// missing, wrong or 0.
func repair(s, usualPort string) string {
	if _, rest, ok := strings.Cut(s, "://"); ok {
		s = rest
	}
	if _, host, ok := strings.CutLast(s, "@"); ok {
		s = host
	}
	if i := strings.IndexAny(s, "/?#"); i >= 0 {
		s = s[:i]
	}
	s = strings.Trim(s, " \t\r\n\"'`,;")
	if digits(s) {
		return "127.0.0.1:" + s
	}
	s = strings.Replace(s, "*:", ":", 1)
	host, port, err := net.SplitHostPort(s)
	if ip, ok := bareIP(s); ok {
		host, port, err = ip.String(), "", nil
	}
	if err != nil {
		host, port = s, ""
	}
	if n, err := parsePort(port); err != nil || n == 0 {
		port = usualPort
	}
	return net.JoinHostPort(host, port)
}
