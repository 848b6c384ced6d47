package cli

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"

	"github.com/spf13/pflag"
)

// A flag that takes one value keeps the last, which lets scripts override their own defaults. But
// some flags are repeated in the hope that all values count, and those get a warning.

// OneUpstream is the advice for an operator who has several upstreams.
const OneUpstream = "a gateway has one upstream: point it at a load balancer in front of your servers, " +
	"or run one gateway for each server (gateways that call the same nodes share their limits)"

var (
	// subjectFlags name what a command acts on.
	subjectFlags = regexp.MustCompile(`^(key|name|hash|organization|lease-id|meter)$`)
	// serviceFlags are the ports and files of services.
	serviceFlags = regexp.MustCompile(`^(listen|grpc|http|admin|metrics|config|policy|envoy-config|xds-server)$|-file$|tls-(ca|cert)$`)
)

// A textValue is the value of a flag that takes one text. It notices if a value is replaced.
type textValue struct {
	pflag.Value
	given    bool
	replaced bool // by a different value
}

func (v *textValue) Set(text string) error {
	v.replaced = v.replaced || v.given && v.String() != "" && v.String() != text
	v.given = true
	return v.Value.Set(text)
}

func isReplaced(f *pflag.Flag) bool {
	v, ok := f.Value.(*textValue)
	return ok && v.replaced
}

// checkRepeated returns an error for a second --upstream, as the first would get no requests.
func checkRepeated(f *pflag.Flag) error {
	if f.Name == "upstream" && isReplaced(f) {
		return errors.New("--upstream: is given more than once, but " + OneUpstream)
	}
	return nil
}

// WarnOfRepeatedSubjects tells the user that a command acts on only the last of several keys or the
// like. It quotes none of them, as they may be API keys.
func WarnOfRepeatedSubjects(flags *pflag.FlagSet, stderr io.Writer) {
	flags.Visit(func(f *pflag.Flag) {
		if isReplaced(f) && subjectFlags.MatchString(f.Name) {
			fmt.Fprintf(stderr, "warning: --%s is given more than once, so only the last value is used\n", f.Name)
		}
	})
}

// WarnOfRepeated logs a warning for each port or file of a service that a later flag has replaced.
func WarnOfRepeated(flags *pflag.FlagSet, log *slog.Logger) {
	flags.Visit(func(f *pflag.Flag) {
		if isReplaced(f) && serviceFlags.MatchString(f.Name) {
			log.Warn("a flag is given more than once, so only the last value is used: remove the duplicates", "flag", "--"+f.Name)
		}
	})
}
