package surge

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/overten/sluice/bench/internal/wire"
)

const probeEvery = 500 * time.Millisecond

// probeReadiness requests /readyz from each address until ctx ends. Like Kubernetes, it uses a new
// connection for each probe.
func probeReadiness(ctx context.Context, addresses []string, timeout time.Duration) (tally Tally) {
	client := &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	var mu sync.Mutex // guards tally
	var probes sync.WaitGroup
	for {
		for _, address := range addresses {
			probes.Go(func() {
				outcome, err := probe(client, "http://"+address+"/readyz")
				mu.Lock()
				defer mu.Unlock()
				tally.add(outcome, err)
			})
		}
		select {
		case <-ctx.Done():
			probes.Wait()
			return tally
		case <-time.After(probeEvery):
		}
	}
}

func probe(client *http.Client, url string) (wire.Outcome, error) {
	response, err := client.Get(url)
	if os.IsTimeout(err) {
		return wire.TimedOut, nil
	} else if err != nil {
		return wire.Failed, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return wire.Failed, fmt.Errorf("%s: %s", url, response.Status)
	}
	return wire.Served, nil
}
