package envoyrules

import (
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/limiter"
)

// A Unit is the period of a limit: one of the constants, or a multiple of one. Its low byte has the constant, and the bits above
// have the multiplier less 1.
type Unit uint64

// The units.
const (
	Second Unit = iota + 1
	Minute
	Hour
	Day
	Week
	Month // of 30 days
	Year  // of 365 days, but see Length
)

// units have the names of the units, their lengths in seconds, and what stands for them in the names of histories.
var units = [...]struct {
	name    string
	seconds uint64
	tag     string
}{
	Second: {"second", 1, "1s"},
	Minute: {"minute", 60, "1m"},
	Hour:   {"hour", 3600, "1h"},
	Day:    {"day", 86400, "1d"},
	Week:   {"week", 7 * 86400, "7d"},
	Month:  {"month", 30 * 86400, "30d"},
	Year:   {"year", 365 * 86400, "365d"},
}

// maxSeconds is the length of the longest window.
const maxSeconds = uint64(limiter.MaxPer / time.Second)

// Times returns the period of n times u, which must be one of the constants. n must not be 0.
func (u Unit) Times(n uint32) Unit { return u | Unit(n-1)<<8 }

// Base returns the constant that u is a multiple of.
func (u Unit) Base() Unit { return u & 0xff }

// Multiplier returns how many times u has its Base: 1 or more.
func (u Unit) Multiplier() uint32 { return uint32(u>>8) + 1 }

// String returns the name of the unit as the files have it, or for a multiple as "30 seconds".
func (u Unit) String() string {
	if u == u.Base() {
		return units[u].name
	}
	return strconv.FormatUint(uint64(u.Multiplier()), 10) + " " + units[u.Base()].name + "s"
}

// Length returns the length of the window in which a limit of this period counts: 30 days at most.
func (u Unit) Length() time.Duration {
	return time.Duration(min(u.seconds(), maxSeconds)) * time.Second
}

// Shortened reports whether the period is longer than its window, so that more than the limit can pass in it.
func (u Unit) Shortened() bool { return u.seconds() > maxSeconds }

func (u Unit) seconds() uint64 { return units[u.Base()].seconds * uint64(u.Multiplier()) }

// tag returns what stands for the period in the names of histories. Each period has its own, even if two have the same Length.
func (u Unit) tag() string {
	if u == u.Base() {
		return units[u].tag
	}
	return u.String()
}

// ParseUnit returns the unit of that name, in upper or lower case; 0 if there is none.
func ParseUnit(name string) Unit {
	for u := Second; u <= Year; u++ {
		if strings.EqualFold(name, u.String()) {
			return u
		}
	}
	return 0
}

// tierName returns the text for a limit as calls bring it.
func tierName(limit uint32, unit Unit) string {
	return "=" + strconv.FormatUint(uint64(limit), 10) + "/" + strconv.FormatInt(int64(unit.Length()/time.Second), 10) + "s"
}
