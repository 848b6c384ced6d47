// Package timezone finds the time zones of the IANA database by name, also on a machine without that
// database.
package timezone

import (
	_ "embed"
	"slices"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // the container image has no zone files

	"github.com/overten/sluice/internal/editdistance"
)

// nameList has the sorted names of the zones that are built in, one on each line. Other names would work
// on some machines only.
//
//go:embed names.txt
var nameList string

var (
	names  = sync.OnceValue(func() []string { return strings.Fields(nameList) })
	loaded sync.Map // *time.Location by name
)

// Load returns the zone with exactly this name, and false if there is none. For "UTC" it returns nil, as
// the engine expects. Each name always gives the same pointer.
func Load(name string) (*time.Location, bool) {
	if name == "UTC" {
		return nil, true
	}
	i, found := slices.BinarySearch(names(), name)
	if !found {
		return nil, false
	}
	name = names()[i] // the caller's text may be part of a message
	known, ok := loaded.Load(name)
	if !ok {
		location, err := time.LoadLocation(name)
		if err != nil {
			return nil, false
		}
		known, _ = loaded.LoadOrStore(name, location)
	}
	location, ok := known.(*time.Location)
	return location, ok
}

// Name returns the name of a result of Load, but "" for UTC.
func Name(location *time.Location) string {
	if location == nil {
		return ""
	}
	return location.String()
}

// commonNames has what people call some zones, in lower case, separated by commas.
var commonNames = map[string]string{
	"America/Los_Angeles": "pt,pst,pdt,pacific,pacific_time,pacific_standard_time",
	"America/Denver":      "mt,mdt,mountain,mountain_time,mountain_standard_time",
	"America/Chicago":     "ct,cst,cdt,central,central_time,central_standard_time",
	"America/New_York":    "et,edt,eastern,eastern_time,eastern_standard_time",
	"Europe/London":       "bst",
	"Europe/Berlin":       "cest",
	"Asia/Kolkata":        "ist",
	"Asia/Tokyo":          "jst",
	"Australia/Sydney":    "aest,aedt",
}

// longestName is the length above which a text is like no name.
const longestName = 64

// Nearest returns the name of the zone that was probably meant by text, or "" if none is like it.
func Nearest(text string) (nearest string) {
	if len(text) > longestName {
		return ""
	}
	text = strings.ToLower(strings.ReplaceAll(strings.TrimSpace(text), " ", "_"))
	for name, common := range commonNames {
		if slices.Contains(strings.Split(common, ","), text) {
			return name
		}
	}
	if strings.ContainsAny(text, "0123456789") && !strings.Contains(text, "/") {
		return "" // an offset, which differs from the name of another one by a single character
	}
	// A right city with a wrong or missing region comes right after an exact match.
	least := 2*(len([]rune(city(text)))/3) + 2
	for _, name := range names() {
		lower := strings.ToLower(name)
		if cost := min(2*editdistance.Between(text, lower), 2*editdistance.Between(city(text), city(lower))+1); cost < least {
			nearest, least = name, cost
		}
	}
	return nearest
}

func city(name string) string { return name[strings.LastIndexByte(name, '/')+1:] }
