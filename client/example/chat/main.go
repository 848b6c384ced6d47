// Command chat limits an API of a language model by tokens: 10,000 a minute for each API key, and 100,000 for its
// organization. The nodes' policy needs call_limits, as the limits come with the calls.
package main

import (
	"fmt"
	"log"
	"net/http"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
)

// maxTokens is the most that one answer takes. So many are reserved until its end.
const maxTokens = 2000

// organizationOf returns the organization that an API key belongs to. Yours is in a database.
func organizationOf(*http.Request) string { return "org_17" }

// answer writes the model's answer, and returns how many tokens it took.
func answer(w http.ResponseWriter, _ *http.Request) (tokens uint32) {
	fmt.Fprintln(w, "Hello!")
	return 730
}

// newAPI returns the handler of the API, limited by limiter. Each request reserves maxTokens of its key and of its organization,
// and settles what it really took. The error is that of httplimit.New. The caller closes limiter.
func newAPI(limiter *client.Client) (http.Handler, error) {
	keyOf := httplimit.Bearer("sk_live_")
	limit, err := httplimit.New(limiter, httplimit.Config{
		Key: func(r *http.Request) (key, tier string, err error) {
			key, _, err = keyOf(r)
			return key, client.PerMinute(10_000).String(), err
		},
		Also: func(r *http.Request) []client.CheckRequest {
			return []client.CheckRequest{{Key: organizationOf(r), Limits: client.PerMinute(100_000)}}
		},
		Cost:    func(*http.Request) uint32 { return maxTokens },
		Reserve: func(*http.Request) bool { return true },
	})
	if err != nil {
		return nil, err
	}
	return limit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		httplimit.SetCost(r.Context(), answer(w, r))
	})), nil
}

func main() {
	limiter, err := client.New("127.0.0.1:7070")
	if err != nil {
		log.Fatal(err)
	}
	api, err := newAPI(limiter)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe("127.0.0.1:8080", api))
}
