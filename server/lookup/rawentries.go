package lookup

import (
	"encoding/json"

	"github.com/overten/sluice/limiter/policy"
)

// parseResponse returns the entries of a response by their hashes, still encoded.
func parseResponse(body []byte) (map[Hash]json.RawMessage, error) {
	keys, _ := splitResponse(body)
	if keys == "" {
		return nil, errNoKeys
	}
	entries := make(map[Hash]json.RawMessage)
	return entries, eachEntry(keys, func(hash Hash, entry value) { entries[hash] = []byte(entry) })
}

// parseEntry decodes one of these entries.
func parseEntry(entry json.RawMessage, key Hash, p *policy.Policy) (r record, ignored []string, err error) {
	r, err = decodeEntry(value(entry), key, p)
	return r, ignoredFields(value(entry)), err
}
