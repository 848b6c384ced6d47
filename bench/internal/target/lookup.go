package target

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/overten/sluice/bench/internal/ask"
)

// startApplication serves key lookups in this process, so they aren't measured. It returns the
// policy's key_lookup section, whose ttl is so long that no key is refreshed during a run.
func (t *Target) startApplication() string {
	t.application = httptest.NewServer(http.HandlerFunc(t.config.serveLookup))
	return fmt.Sprintf("key_lookup: {url: %q, ttl: 1d, max_stale: 2d}\n", t.application.URL)
}

// An entry describes a key or an organization in the response to a lookup.
type entry struct {
	ID           string `json:"id,omitempty"`
	Name         string `json:"name"`
	Tier         string `json:"tier,omitempty"`
	Organization *entry `json:"organization,omitempty"`
}

// serveLookup accepts every key.
func (c Config) serveLookup(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Hashes []string `json:"sha256"`
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	keys := make(map[string]entry, len(request.Hashes))
	for _, hash := range request.Hashes {
		key := entry{Name: "Production"}
		if c.Lookup != ask.OrganizationOnly {
			key.Tier = c.Tier
		}
		if c.Lookup.HasOrganization() {
			key.Organization = &entry{ID: ask.OrganizationOf(hash, c.Keys), Name: "Acme", Tier: c.Tier}
		}
		keys[hash] = key
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"keys": keys}) // the caller reports a failed lookup
}
