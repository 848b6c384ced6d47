package client

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/client/internal/tierfield"
	"github.com/overten/sluice/limiter/contract"
)

// This file has the faults for which a request is not even sent. Those that are left to the nodes are in badrequest.go.

// errField returns the error for a field that is wrong before anything is sent. pointer is its JSON pointer, which
// begins the message. problem follows it, such as "is not valid UTF-8".
func errField(code contract.Code, pointer, problem string) *Error {
	return &Error{Code: code, GRPC: codes.InvalidArgument, Field: pointer, Message: pointer + ": " + problem}
}

// The longest texts that the API takes, in bytes.
const (
	maxText    = 256 // a key, run id or task id, or limits with meters
	maxTier    = 64
	maxLeaseID = 128

	maxOrganization = 200
)

// checkText returns an error if s is too long for the API or not UTF-8, else nil, also for an empty s. pointer is the
// field's JSON pointer, for the error. Text with an error must not be sent: the whole message would be refused, with
// the checks or leases of other callers in it.
func checkText(pointer, s string, maxBytes int) *Error {
	if len(s) > maxBytes {
		return errField(contract.ValidationError, pointer, fmt.Sprintf("has %d bytes, may have %d", len(s), maxBytes))
	}
	if !utf8.ValidString(s) {
		return errField(contract.InvalidRequest, pointer, "is not valid UTF-8")
	}
	return nil
}

// inList puts the place of an item in a list, as in /checks/3, before the message of e, which begins with the pointer to a
// field of that item. It changes and returns e, which may be nil.
func inList(list string, index int, e *Error) *Error {
	if e != nil {
		item := fmt.Sprintf("/%s/%d", list, index)
		e.Field, e.Message = item+e.Field, item+e.Message
	}
	return e
}

// firstInList returns the first error that check has for one of items, or nil if there is none. list is the name of their
// field, such as checks: the error's message then begins with the item's place, as in /checks/3/key.
func firstInList[T any](list string, items []T, check func(*T) *Error) *Error {
	for i := range items {
		if e := check(&items[i]); e != nil {
			return inList(list, i, e)
		}
	}
	return nil
}

// checkTier returns an error if a request has both a tier and limits, limits without a window or with a wrong meter, or a
// text that is too long or not UTF-8; else nil, also if it has neither. With an error the request must not be sent. It does not
// check the numbers, or whether the tier exists.
func checkTier(tier string, limits Limits) *Error {
	if tier != "" && limits.text != "" {
		return errField(contract.InvalidRequest, "/tier", "is given beside Limits: leave one of them out")
	}
	if strings.HasPrefix(limits.text, ";") {
		return errField(contract.InvalidRequest, "/tier", "the limits have runs or meters and no window, as PerMinute returns it")
	}
	text := tierText(tier, limits)
	if limitsOf(text) != "" && strings.Contains(text[1:], "=") {
		return checkMeterLimits(text)
	}
	if len(text) > maxTier {
		text, _, _ = strings.Cut(tierfield.WithoutRenewalDay(text), "~=") // see tierfield.Check
	}
	return checkText("/tier", text, maxTier)
}

// checkMeterLimits returns an error if text, limits such as =60/1m;5;tokens=1000/1m, must not be sent: a meter has a wrong
// name or was not given plain windows, or text is too long or not UTF-8. Otherwise it returns nil. It does not check the
// numbers.
func checkMeterLimits(text string) *Error {
	_, rest, _ := strings.Cut(text, ";")
	for part := range strings.SplitSeq(rest, ";") {
		name, windows, isMeter := strings.Cut(part, "=")
		if !isMeter {
			continue
		}
		if err := contract.CheckMeterName(name); err != nil {
			return errField(contract.InvalidRequest, "/tier", err.Error())
		}
		if strings.Contains(windows, "?") {
			return errField(contract.InvalidRequest, "/tier", "the limits of a meter must be windows, as PerMinute returns them, and have no runs or meters")
		}
	}
	return checkText("/tier", text, maxText)
}

// maxTogether is how many keys the limiter decides together.
const maxTogether = 8

// checkTogether returns an error if there are not 1 to 8 keys, or one is there twice; else nil. list is the name of their
// field in the message, such as checks. The limiter would refuse these too, but such a request must not pass in an outage.
func checkTogether(list string, keys []namedKey) *Error {
	if len(keys) < 1 || len(keys) > maxTogether {
		return errField(contract.ValidationError, "/"+list, fmt.Sprintf("has %d items, must have 1 to %d", len(keys), maxTogether))
	}
	for i, key := range keys {
		if j := slices.Index(keys, key); j < i {
			problem := fmt.Sprintf("is also that of %s[%d]: each item must have another", list, j)
			return errField(contract.ValidationError, fmt.Sprintf("/%s/%d/key", list, i), problem)
		}
	}
	return nil
}

// checkTTL returns an error if a message cannot have this time to live of a lease: it is below 1 ms, or has more
// milliseconds than a uint32. Otherwise it returns nil, also outside the bounds of nodes.
func checkTTL(ttl time.Duration) *Error {
	if ms := ttl.Milliseconds(); ms <= 0 || ms > math.MaxUint32 {
		return errTTL(ttl)
	}
	return nil
}

// errTTL returns the error for a time to live that no lease can have.
func errTTL(ttl time.Duration) *Error {
	return errField(contract.ValidationError, "/ttl_ms", fmt.Sprintf("is %v, must be from 1s to 10m", ttl))
}
