package stacktest

import (
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
)

// StartGateway starts a gateway with the file gateway.yaml, and returns its URL.
func (s *Stack) StartGateway(upstreamURL string) string {
	file := config.Open(filepath.Join(s.Dir, "gateway.yaml"))
	cfg, err := file.Load()
	s.Must(err)
	upstream, err := url.Parse(upstreamURL)
	s.Must(err)
	g, err := gateway.New(cfg, upstream, s.NewClient(cfg.ClientOptions()...), s.Logger())
	s.Must(err)
	g.DialUpstreamWith(s.network.DialContext)
	g.DialLookupsWith(s.network.Network.Dial)

	l, hangups := s.listen(), make(chan os.Signal)
	var running sync.WaitGroup
	running.Go(func() { _ = g.Serve(s.T.Context(), l) })
	running.Go(func() { g.Follow(s.T.Context(), file, hangups) })
	s.T.Cleanup(running.Wait)
	s.reloads = append(s.reloads, func() {
		hangups <- syscall.SIGHUP
		synctest.Wait()
	})
	return "http://" + l.Addr().String()
}

// NewClient returns a Go client that has connected to the cluster.
func (s *Stack) NewClient(options ...client.Option) *client.Client {
	c, err := client.New(s.Nodes[EntryNode].Addr(), append(options,
		client.WithLogger(s.Logger()), client.WithDialOptions(append(slices.Clone(s.ClientDialOptions), s.dialOption())...))...)
	s.Must(err)
	s.T.Cleanup(func() { _ = c.Close() })
	s.Must(c.Ready(s.T.Context()))
	return c
}
