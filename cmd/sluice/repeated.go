package main

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A flag that takes one value keeps the last, which lets scripts override their own defaults. But
// some flags are repeated in the hope that all values count. If the command would then skip part
// of its job, that is an error. If an override is plausible too, a service logs a warning.

// oneUpstream is the advice for an operator who has several upstreams.
const oneUpstream = "a gateway has one upstream: put a load balancer in front of your servers and name that, " +
	"or run one gateway for each server (gateways that call the same nodes share their limits)"

// subjectFlags name what a command acts on.
var subjectFlags = []string{"key", "name", "hash", "organization", "lease-id", "meter"}

// overridable matches the flags of services whose repetition gets a warning: ports and files.
var overridable = regexp.MustCompile(`^(listen|grpc|http|admin|metrics|config|policy|envoy-config|xds-server)$|-file$|tls-(ca|cert)$`)

// A textValue is the value of a flag that takes one text. It notices if a value is replaced.
type textValue struct {
	pflag.Value
	given    bool
	replaced bool   // by a different value
	advice   string // if that is an error; otherwise empty
}

func newTextValue(cmd *cobra.Command, f *pflag.Flag) *textValue {
	v := &textValue{Value: f.Value}
	switch {
	case f.Name == "upstream":
		v.advice = oneUpstream
	case slices.Contains(subjectFlags, f.Name) && cmd.Name() != "serve": // there --name is a setting
		v.advice = cmd.Name() + " takes one: run the command once for each"
	}
	return v
}

func (v *textValue) Set(text string) error {
	v.replaced = v.replaced || v.given && v.String() != "" && v.String() != text
	v.given = true
	return v.Value.Set(text)
}

// checkRepeated returns an error if f was given different values and must not be. The error quotes
// none of them, as they may be API keys.
func checkRepeated(f *pflag.Flag) error {
	if v, ok := f.Value.(*textValue); ok && v.replaced && v.advice != "" {
		return fmt.Errorf("--%s: is given more than once, but %s", f.Name, v.advice)
	}
	return nil
}

// warnOfRepeated logs a warning for each port or file that a later flag has replaced.
func warnOfRepeated(flags *pflag.FlagSet, log *slog.Logger) {
	flags.Visit(func(f *pflag.Flag) {
		if v, ok := f.Value.(*textValue); ok && v.replaced && overridable.MatchString(f.Name) {
			log.Warn("a flag that takes one value is given more than once, and only the last counts: remove the others", "flag", "--"+f.Name)
		}
	})
}
