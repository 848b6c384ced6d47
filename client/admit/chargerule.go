package admit

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/overten/sluice/client"
)

// A ChargeRule says which responses a customer pays for. A request that takes one of the Meters only
// reserves it, and gets it back after any other response.
type ChargeRule struct {
	Meters []string
	// Statuses are charged, or all statuses if it is empty. Except are never charged.
	Statuses, Except []StatusRange
}

// A StatusRange has the HTTP statuses from First to Last.
type StatusRange struct{ First, Last int }

// ParseStatusRange reads a status such as 404, or a class such as 2xx.
func ParseStatusRange(text string) (StatusRange, error) {
	digits, isClass := strings.CutSuffix(strings.ToLower(text), "xx")
	n, err := strconv.ParseUint(digits, 10, 16)
	r := StatusRange{int(n), int(n)}
	if isClass {
		r = StatusRange{100 * int(n), 100*int(n) + 99}
	}
	if err != nil || len(text) != 3 || r.First < 100 || r.Last > 599 {
		return StatusRange{}, errors.New("must be a status from 100 to 599, or a class such as 2xx")
	}
	return r, nil
}

// String is the inverse of ParseStatusRange.
func (r StatusRange) String() string {
	if r.First == r.Last {
		return strconv.Itoa(r.First)
	}
	return strconv.Itoa(r.First/100) + "xx"
}

func includes(ranges []StatusRange, status int) bool {
	return slices.ContainsFunc(ranges, func(r StatusRange) bool { return r.First <= status && status <= r.Last })
}

// Charges reports whether a response with this status is paid for. A WebSocket that opens has
// succeeded, so 101 is charged like 200 unless the rule names it.
func (c *ChargeRule) Charges(status int) bool {
	switch {
	case includes(c.Except, status):
		return false
	case len(c.Statuses) == 0 || includes(c.Statuses, status):
		return true
	}
	return status == http.StatusSwitchingProtocols && c.Charges(http.StatusOK)
}

// refundable returns the names of the meters that the rule may give back. c may be nil.
func (c *ChargeRule) refundable(meters client.Meters) (names []string) {
	if c == nil {
		return nil
	}
	for name, units := range meters.All() {
		if units > 0 && slices.Contains(c.Meters, name) {
			names = append(names, name)
		}
	}
	return names
}

// Judge applies the request's ChargeRule, if it has one, to the status of its response. Call it
// last before Settle, because it overrides SetMeter.
func (t *Ticket) Judge(status int) {
	if t == nil || t.charge == nil || t.charge.Charges(status) {
		return
	}
	for _, name := range t.charge.Meters {
		if _, reserved := t.Reserved(name); reserved || t.IsSet(name) {
			t.SetMeter(name, 0)
		}
	}
}

// IsOnlyForCharge reports whether the request has a lease only because of its ChargeRule. The
// application must not see such a lease, and it never stays for a worker.
func (t *Ticket) IsOnlyForCharge() bool { return t != nil && t.onlyForCharge }
