package trace

import (
	"fmt"
	"net/url"
	"os"
	"strings"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"google.golang.org/grpc/resolver"

	"github.com/overten/sluice/internal/socket/address"
)

// CheckEndpoint returns an error that says what is wrong with s as [Config].Endpoint, and what to write instead. It
// returns nil if s is valid.
func CheckEndpoint(s string) error {
	_, err := endpoint(s)
	return err
}

// endpoint returns s, which is host:port or a URL, as a URL without a path. host:port gets the scheme http. The error says what
// is wrong with s, and what to write.
func endpoint(s string) (string, error) {
	scheme, at, ok := strings.Cut(s, "://")
	if !ok {
		scheme, at = "http", s
	}
	at = strings.TrimRight(at, "/")
	if _, _, err := address.Dial(at, "4317"); err != nil {
		return "", err
	}
	if scheme != "http" && scheme != "https" {
		return "", fmt.Errorf("%q must be host:port or an http or https URL: write %s", s, at)
	}
	return scheme + "://" + at, nil
}

// variable returns the name and the value of the first of these environment variables that is not blank, or "" twice.
func variable(names ...string) (name, value string) {
	for _, name := range names {
		if value := strings.TrimSpace(os.Getenv(name)); value != "" {
			return name, value
		}
	}
	return "", ""
}

// endpointVariable returns the environment variable that names the collector, or "" twice.
func endpointVariable() (name, value string) {
	return variable("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT")
}

// environmentOptions returns what the exporter needs to reach the collector that the environment names, or an error if the
// endpoint cannot work. The exporter takes a URL with http or https, whose path it ignores, and any target of gRPC. Both results
// are nil if the exporter needs no option, also if no collector is named.
func environmentOptions() ([]otlptracegrpc.Option, error) {
	name, value := endpointVariable()
	if _, _, err := address.Dial(value, "4317"); err == nil {
		// The exporter would read 10.0.0.1:4317 as a URL, fail, and send to localhost.
		return []otlptracegrpc.Option{otlptracegrpc.WithEndpoint(value)}, nil
	}
	u, err := url.Parse(value)
	switch {
	case value == "", address.Host(value) == nil && strings.Contains(value, "."): // on port 443
		return nil, nil
	case err != nil:
		_, err = endpoint(value)
	case resolver.Get(u.Scheme) != nil, u.Scheme == "https" && u.Host != "" && u.Port() == "":
		return nil, nil
	case u.Host != "" && (u.Scheme == "" || u.Scheme == "http" || u.Scheme == "https"):
		_, _, err = address.Dial(u.Host, "4317")
	default:
		_, _, err = address.Dial(value, "4317")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return nil, nil
}
