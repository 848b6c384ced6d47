package lookup

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/overten/sluice/customer/policy"
)

// maxCursor is the length of the longest cursor of the feed, in bytes.
const maxCursor = 4096

// No error quotes the response, which may have secrets in it.
var (
	errNoKeys     = errors.New(`the response must be a JSON object such as {"keys": {}}`)
	errNoPage     = errors.New(`the response must be a JSON object such as {"keys": {}, "cursor": "17"}`)
	errKeysType   = errors.New("the response's keys field must be an object that maps each hash to its entry")
	errNoHashes   = errors.New("the names in the response's keys field must be the SHA-256 hashes of the keys (64 hex digits each)")
	errCursorType = errors.New("the response's cursor field must be a string or a number")
)

// decodeKeys reads the response to a lookup, and adds its entries to outcomes.
func decodeKeys(body []byte, p *policy.Policy, outcomes map[Hash]outcome) error {
	keys, _, _ := splitResponse(body)
	if keys == "" {
		return errNoKeys // taking it for "no such keys" would lock out every customer
	}
	return decodeEntries(keys, p, outcomes)
}

// decodeReports is decodeKeys for operators. It returns a report for each of the hashes.
func decodeReports(body []byte, p *policy.Policy, hashes []Hash, last func(*Hash) record) ([]Report, error) {
	keys, _, _ := splitResponse(body)
	if keys == "" {
		return nil, errNoKeys
	}
	entries := make(map[Hash]value)
	if err := eachEntry(keys, func(hash Hash, entry value) { entries[hash] = entry }); err != nil {
		return nil, err
	}
	reports := make([]Report, len(hashes))
	for i, hash := range hashes {
		o := decodeEntry(entries[hash], hash, p)
		reports[i] = Report{Invalid: o.invalid, Warnings: o.warnings, Ignored: ignoredFields(entries[hash])}
		switch {
		case o.record == noObjection:
			reports[i].Answer = Answer{Answered: true, Status: policy.Active}
		case o.record.exists():
			r := o.after(new(last(&hash)), p)
			reports[i].Answer, _ = r.resolve(p) // it has been tried
		case o.invalid == nil:
			reports[i].Answer = unknownKey
		}
	}
	return reports, nil
}

// A page is a response of the feed of changes.
type page struct {
	keys   map[Hash]outcome // a deleted key has the zero outcome
	cursor string           // empty if the response has none
}

// decodePage reads a response of the feed. Unlike a lookup's response it may leave out empty keys,
// because that locks nobody out.
func decodePage(body []byte, p *policy.Policy) (page, error) {
	keys, cursor, hasOtherData := splitResponse(body)
	text := cursor.text()
	switch {
	case keys == "" && (cursor == "" || hasOtherData): // the changes may be under another name
		return page{}, errNoPage
	case text == "" && !cursor.isEmpty():
		return page{}, errCursorType
	case len(text) > maxCursor:
		return page{}, fmt.Errorf("the response's cursor field has %d bytes, must have at most %d", len(text), maxCursor)
	}
	outcomes := make(map[Hash]outcome)
	if err := decodeEntries(keys, p, outcomes); err != nil {
		return page{}, err
	}
	return page{outcomes, strings.Clone(text)}, nil
}

// splitResponse returns the fields of a response. Both are missing if it is not a JSON object.
// hasOtherData says that another field is an object or an array with content.
func splitResponse(body []byte) (keys, cursor value, hasOtherData bool) {
	for name, v := range parseJSON(bytes.TrimPrefix(body, []byte("\ufeff"))).members() {
		switch name {
		case "keys":
			keys = v
		case "cursor":
			cursor = v
		default:
			hasOtherData = hasOtherData || (v[0] == '{' || v[0] == '[') && !v.isEmptyCollection()
		}
	}
	return keys, cursor, hasOtherData
}

func decodeEntries(keys value, p *policy.Policy, outcomes map[Hash]outcome) error {
	return eachEntry(keys, func(hash Hash, entry value) { outcomes[hash] = decodeEntry(entry, hash, p) })
}

// eachEntry calls visit for each member of a response's keys field whose name is a hash.
func eachEntry(keys value, visit func(Hash, value)) error {
	switch {
	case keys.isNull() || keys.isEmptyCollection(): // for no rows, SQL's JSON functions give null, and PHP gives []
		return nil
	case !keys.isObject(): // including false and "", which are also what a failed query gives
		return errKeysType
	}
	err := errNoHashes
	for name, entry := range keys.members() {
		if hash, ok := parseHash(name); ok {
			visit(hash, entry)
			err = nil
		}
	}
	return err
}

func parseHash(digits string) (hash Hash, ok bool) {
	if len(digits) != hex.EncodedLen(len(hash)) {
		return hash, false
	}
	_, err := hex.Decode(hash[:], []byte(digits))
	return hash, err == nil
}
