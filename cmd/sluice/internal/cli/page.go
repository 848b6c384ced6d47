package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/internal/socket/address"
)

// PageFlags say how a command gets a page that needs no token from one admin port.
type PageFlags struct {
	addr    string
	timeout time.Duration
	dial    DialFlags
}

// Add defines the flags on cmd.
func (f *PageFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.addr, "admin", DefaultAdmin, "`address` of the admin port")
	cmd.Flags().DurationVar(&f.timeout, "timeout", 5*time.Second, "how long to wait for a response")
	f.dial.prefix = "admin-"
	AddDialer(cmd.Flags(), &f.dial.Dialer, f.dial.prefix, "the port")
}

// An AdminPort is an HTTP client for the port that PageFlags name.
type AdminPort struct {
	client *http.Client
	base   string
}

// Open validates the flags and reads their files. It doesn't connect yet.
func (f *PageFlags) Open() (*AdminPort, error) {
	// SLUICE_ADMIN may be the address that the process listens on, such as :7090.
	if err := address.Listen(f.addr, "7090"); err != nil {
		return nil, ForFlag("admin", err)
	}
	if _, err := f.dial.open(slog.Default()); err != nil {
		return nil, err
	}
	transport, scheme := &http.Transport{DisableKeepAlives: true}, "http://"
	if f.dial.Opened != nil {
		transport.TLSClientConfig, _ = f.dial.Opened.Dial()
		scheme = "https://"
	}
	return &AdminPort{&http.Client{Transport: transport, Timeout: f.timeout}, scheme + f.addr}, nil
}

// Get requests the page at path. The caller must close the response's body.
func (p *AdminPort) Get(ctx context.Context, path string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.base+path, nil)
	if err != nil {
		return nil, ForFlag("admin", err)
	}
	res, err := p.client.Do(req)
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = fmt.Errorf("--admin: %s is unreachable: %s", req.URL.Host, address.ExplainConnect(e.Err.Error()))
	}
	return res, err
}
