package statusz

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// The radii of the two circles of the ring, in SVG units. The ring is drawn around the origin, clockwise from the top.
const (
	outerRim, outerFoot = 196.0, 184.0 // owners, of partitions that another node holds
	innerRim, innerFoot = 180.0, 116.0 // holders
)

// colors is how many colors there are for members. Further members repeat them.
const colors = 8

// noMember is the color of partitions without a known holder.
const noMember = "none"

// A ring is a picture of all partitions, with the color of the member that holds each.
type ring struct {
	Partitions int
	Arcs       []arc
	Moving     int // partitions that will move: their holder is not their owner
	Unheld     int // partitions without a known holder
	Legend     []share
}

// An arc is a run of consecutive partitions with the same holder and the same owner.
type arc struct {
	Path, Color           string // of the holder
	OwnerPath, OwnerColor string // of the owner, if it is another
	Title                 string
}

// A share is the number of partitions that a member holds and owns.
type share struct {
	Name, Color string
	Held, Owned int
	Percent     float64 // Held as a part of all partitions
}

// drawRing returns the picture for the owner and holder of each partition. Both slices have a name for every partition,
// "" if it is not known.
func drawRing(owners, holders []string) ring {
	r := ring{Partitions: len(holders), Legend: shares(owners, holders)}
	color := map[string]string{"": noMember}
	for _, s := range r.Legend {
		color[s.Name] = s.Color
	}
	for p, holder := range holders {
		switch {
		case holder == "":
			r.Unheld++
		case holder != owners[p]:
			r.Moving++
		}
	}
	longest := max(1, len(holders)/4) // SVG cannot draw a whole circle as one arc, as it would begin where it ends
	for from := 0; from < len(holders); {
		to := from + 1
		for to < len(holders) && to-from < longest && holders[to] == holders[from] && owners[to] == owners[from] {
			to++
		}
		holder, owner := holders[from], owners[from]
		a := arc{Path: sector(from, to, len(holders), innerRim, innerFoot), Color: color[holder], Title: arcTitle(from, to, holder, owner)}
		if holder != owner {
			a.OwnerPath, a.OwnerColor = sector(from, to, len(holders), outerRim, outerFoot), color[owner]
		}
		r.Arcs = append(r.Arcs, a)
		from = to
	}
	return r
}

// shares returns the share of each member, sorted by name. Members with neither a held nor an owned partition are
// missing. owners and holders must be equally long: they have a member's name for each partition, "" if it is not known.
func shares(owners, holders []string) []share {
	names := slices.Compact(slices.Sorted(slices.Values(slices.Concat(owners, holders))))
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" })
	all := make([]share, len(names))
	for i, name := range names {
		all[i] = share{Name: name, Color: fmt.Sprintf("m%d", i%colors)}
	}
	at := func(name string) *share {
		i, _ := slices.BinarySearch(names, name)
		return &all[i]
	}
	for p := range holders {
		if holders[p] != "" {
			at(holders[p]).Held++
		}
		if owners[p] != "" {
			at(owners[p]).Owned++
		}
	}
	for i := range all {
		all[i].Percent = 100 * float64(all[i].Held) / float64(len(holders))
	}
	return all
}

// arcTitle returns the tooltip for the partitions [from, to). holder and owner are names of members, "" if not known.
func arcTitle(from, to int, holder, owner string) string {
	var b strings.Builder
	if to == from+1 {
		fmt.Fprintf(&b, "partition %d: ", from)
	} else {
		fmt.Fprintf(&b, "partitions %d to %d: ", from, to-1)
	}
	if holder == "" {
		b.WriteString("no known leader")
	} else {
		b.WriteString("led by " + holder)
	}
	if owner != holder && owner != "" {
		b.WriteString(", assigned to " + owner)
	}
	return b.String()
}

// sector returns the SVG path around the partitions [from, to) in a ring of all partitions, where all is their number. rim is the
// outer radius and foot the inner one. The sector must not exceed half of the ring.
func sector(from, to, all int, rim, foot float64) string {
	at := func(p int, radius float64) (x, y float64) {
		sin, cos := math.Sincos(2 * math.Pi * float64(p) / float64(all))
		return radius * sin, -radius * cos
	}
	x1, y1 := at(from, rim)
	x2, y2 := at(to, rim)
	x3, y3 := at(to, foot)
	x4, y4 := at(from, foot)
	return fmt.Sprintf("M%.1f %.1fA%g %g 0 0 1 %.1f %.1fL%.1f %.1fA%g %g 0 0 0 %.1f %.1fZ",
		x1, y1, rim, rim, x2, y2, x3, y3, foot, foot, x4, y4)
}
