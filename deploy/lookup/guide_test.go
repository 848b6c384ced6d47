//go:build databases && unix

package lookup_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// firstTTL replaces nginx's 60 s, because the test waits for a lease to expire. A job has this long
// to send its first renewal.
const firstTTL = "15s"

const (
	webKey   = "sk_live_web"
	batchKey = "sk_live_batch"
	otherKey = "sk_live_other" // of org_18, which isn't in the guide
)

func TestPaidAPIGuide(t *testing.T) {
	g := newGuide(t)
	g.setUp()

	g.try("Share a limit", nil)
	g.try("Start two jobs", nil)
	g.checkJobKeepsItsSlot()
	g.try("Upgrade the customer", func() { g.waitForDecision(batchKey, `"limit":600`) })
	g.try("Revoke a key", func() { g.waitForDecision(webKey, "REASON_KEY_REVOKED") })
	g.try("Read the usage", nil)

	g.checkSlotIsReleased()
	g.checkJobNeedsItsLease()
	g.checkLookupErrors()
}

func (g *guide) setUp() {
	g.run(g.block("Create a customer", "sh"))
	g.database.connect(g.t, "customers").exec(`INSERT INTO organizations (id, tier) VALUES ('org_18', 'free');
		INSERT INTO api_keys (sha256, organization_id) VALUES (encode(sha256('` + otherKey + `'), 'hex'), 'org_18')`)
	g.start(g.prepare("Start the lookup server"), g.lookup, "lookup.log")

	g.save("policy.yaml", g.block("Define the plans and start a node", "yaml"))
	g.start(g.prepare("Define the plans and start a node"), g.node, "node.log")
	g.start(g.prepare("Start the API"), g.api, "api.log")

	g.save("nginx.conf", g.block("Start nginx", "nginx"))
	nginx := g.prepare("Start nginx")
	g.save("sluice-server.conf", replace(g.t, g.file("sluice-server.conf"), // a busy machine needs longer
		"wait=250ms", "wait=1s", "_timeout 100ms", "_timeout 60s", "_timeout 300ms", "_timeout 60s"))
	g.start(nginx, g.nginx, "nginx.log")

	// With the keys in the node's cache, no request has to wait for a lookup.
	for _, key := range []string{webKey, batchKey, otherKey} {
		g.waitForDecision(key, `"allowed":true`)
	}
}

// A lease that starts after the job's, and that nobody renews, shows when the first TTL is over.
func (g *guide) checkJobKeepsItsSlot() {
	g.acquire(firstTTL)
	testwait.Until(g.t, "a lease without renewals has expired", func() bool { return g.runs("org_18") == 0 })
	if runs := g.runs("org_17"); runs != 1 {
		g.t.Fatalf("after the job's first TTL, %d slots are in use, want 1", runs)
	}
	g.post(g.nginx+"/jobs?seconds=1", "", http.StatusTooManyRequests, "X-Api-Key", batchKey)
	g.post(g.nginx+"/Jobs.json?seconds=1", "", http.StatusTooManyRequests, "X-Api-Key", batchKey)
}

func (g *guide) checkSlotIsReleased() {
	g.post(g.nginx+"/jobs?seconds=many", "", http.StatusBadRequest, "X-Api-Key", otherKey)
	// The customer has one slot, so the invalid request must have released it.
	g.post(g.nginx+"/jobs?seconds=1", "", http.StatusAccepted, "X-Api-Key", otherKey)
	g.waitForLog("job finished")
	if runs := g.runs("org_18"); runs != 0 {
		g.t.Fatalf("after the job has finished, %d slots are in use, want 0", runs)
	}
}

func (g *guide) checkJobNeedsItsLease() {
	job := g.api + "/jobs?seconds=3600"
	g.post(job, "", http.StatusServiceUnavailable)

	lease := g.acquire("10m")
	g.post(job, "", http.StatusAccepted, "X-RateLimit-Lease", lease)
	g.post(g.node+"/v1/release", fmt.Sprintf(`{"lease_id": %q}`, lease), http.StatusOK)
	g.waitForLog("job stopped")
}

func (g *guide) checkLookupErrors() {
	keys, changes := g.lookup+"/sluice/keys", g.lookup+"/sluice/changes"
	request := fmt.Sprintf(`{"sha256": [%q]}`, hash(1))
	auth := []string{"Authorization", "Bearer " + strings.TrimSpace(g.file("lookup.token"))}
	g.post(keys, request, http.StatusUnauthorized)
	g.post(keys, request, http.StatusUnauthorized, "Authorization", "Bearer wrong")
	g.post(keys, "{}", http.StatusBadRequest, auth...)
	g.post(changes, `{"since": "no cursor"}`, http.StatusGone, auth...)

	g.database.stop()
	g.post(keys, request, http.StatusInternalServerError, auth...)
	g.post(changes, `{"since": ""}`, http.StatusInternalServerError, auth...)

	g.database.start(g.t)
	g.post(keys, request, http.StatusOK, auth...)
	g.database.connect(g.t, "customers").exec("UPDATE organizations SET status = 'suspended'")
	g.waitForDecision(batchKey, "REASON_KEY_SUSPENDED")
}

// waitForDecision waits until the node's decision for key contains text. It counts no requests.
func (g *guide) waitForDecision(key, text string) {
	g.t.Helper()
	testwait.NoError(g.t, "the decision has "+text, func() error {
		got, err := g.send(g.node+"/v1/check", fmt.Sprintf(`{"key": %q, "cost": 0}`, key))
		if err == nil && !strings.Contains(strings.ReplaceAll(got.body, " ", ""), text) {
			return fmt.Errorf("it is %s", got.body)
		}
		return err
	})
}

func (g *guide) waitForLog(text string) {
	g.t.Helper()
	testwait.Until(g.t, "the API logs "+text, func() bool { return strings.Contains(g.file("api.log"), text) })
}

// acquire takes the slot of org_18 as nginx would, and returns the lease ID.
func (g *guide) acquire(ttl string) string {
	g.t.Helper()
	got := g.post(g.node+"/v1/auth?lease=1&ttl="+ttl, "", http.StatusOK, "X-Api-Key", otherKey)
	return got.header.Get("X-RateLimit-Lease")
}

// runs returns how many slots an organization has in use.
func (g *guide) runs(organization string) int {
	g.t.Helper()
	got := g.post(g.node+"/v1/usage", fmt.Sprintf(`{"organizations": [{"id": %q}]}`, organization), http.StatusOK)
	var response struct {
		Results []struct {
			Usage *struct {
				Runs int `json:"runs_in_use"`
			}
		}
	}
	if json.Unmarshal([]byte(got.body), &response) != nil || len(response.Results) != 1 || response.Results[0].Usage == nil {
		g.t.Fatalf("the response has no usage: %s", got.body)
	}
	return response.Results[0].Usage.Runs
}

// post fails the test unless the response has the wanted status.
func (g *guide) post(target, request string, want int, headers ...string) reply {
	g.t.Helper()
	got, err := g.send(target, request, headers...)
	if err != nil {
		g.t.Fatal(err)
	}
	if got.status != want {
		g.t.Fatalf("POST %s: got status %d, want %d: %s", target, got.status, want, got.body)
	}
	return got
}

type reply struct {
	status int
	header http.Header
	body   string
}

// send posts JSON to an address and path, with pairs of header names and values.
func (g *guide) send(target, body string, headers ...string) (reply, error) {
	request, err := http.NewRequestWithContext(g.t.Context(), http.MethodPost, "http://"+target, strings.NewReader(body))
	if err != nil {
		return reply{}, err
	}
	request.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response, err := (&http.Client{Timeout: testwait.Deadline}).Do(request)
	if err != nil {
		return reply{}, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return reply{response.StatusCode, response.Header, string(text)}, err
}
