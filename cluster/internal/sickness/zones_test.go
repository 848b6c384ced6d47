package sickness

import (
	"math"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
)

func (c *cluster) setZones(letters string) {
	for i, letter := range letters {
		c.nodes[i].Zone = string(letter)
	}
}

func TestAsideLeavesTwoZones(t *testing.T) {
	for _, test := range []struct{ zones, wants, want string }{
		{"abc", "x  ", "0"},
		{"abb", "x  ", ""},
		{"abb", "xx ", "1"},
		{"aabb", "x   ", "0"},
		{"aaa", "x  ", "0"},
		{"ab b", "x   ", "0"}, // zones aren't in effect
		{"aabb", "xd  ", ""},
		{"aabcc", "xd   ", "0"},
	} {
		var members []Member
		for i := range test.zones {
			m := Member{Name: string(rune('0' + i)), Allows: true, WantsAside: test.wants[i] == 'x', Draining: test.wants[i] == 'd'}
			if test.zones[i] != ' ' {
				m.Zone = test.zones[i : i+1]
			}
			members = append(members, m)
		}
		if got := Aside(members); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestZonesCanKeepASickNodeServing(t *testing.T) {
	for _, test := range []struct {
		zones  string
		memory float64
		want   Obstacle
	}{
		{"abbb", 0.1, lastElsewhere},
		{"aabb", 0.5, "n1 is " + shortOfMemory}, // n1 would get every key
		{"aabb", 0.4, ""},
		{"abcd", 0.5, ""},
	} {
		c := newCluster(t, 4, 1)
		c.setZones(test.zones)
		for _, n := range c.nodes {
			n.load.Memory = test.memory
		}
		c.stutter(c.nodes[0])
		c.run(10 * time.Second)
		if s := c.nodes[0].status(); !s.Sick || s.Aside != (test.want == "") || s.Obstacle != test.want {
			t.Errorf("%+v: got %+v", test, s)
		}
	}
}

func TestANodeReturnsWhenTheRestOfItsZoneLeaves(t *testing.T) {
	c := newCluster(t, 4, 1)
	c.setZones("aabb")
	c.stutter(c.nodes[0])
	c.await(c.nodes[0], true, 10*time.Second)
	c.nodes[1].Draining = true
	c.await(c.nodes[0], false, time.Second)
	if got := c.nodes[0].status().Obstacle; got != lastElsewhere {
		t.Errorf("it returned because %q", got)
	}
}

func TestKeyShareIsCloseToTheRing(t *testing.T) {
	const partitions = 1021
	for _, letters := range []string{"ab", "aaab", "aabb", "aabbcc", "aaaabc"} {
		c := newCluster(t, len(letters), 1)
		c.setZones(letters)
		var members []ring.Member
		for _, n := range c.nodes {
			members = append(members, ring.Member{Name: n.Name, Zone: n.Zone})
		}
		view, err := ring.Build(members, partitions)
		if err != nil {
			t.Fatal(err)
		}
		shares := make(map[string]float64)
		for p := range partitions {
			shares[view.Owner(p)] += 1.0 / partitions
			shares[view.Successor(p)] += 1.0 / partitions
		}
		for _, n := range c.nodes { // the ring lets a member own a quarter more than the average
			if got, want := keyShare(c.members(n), n.Member), shares[n.Name]; math.Abs(got-want) > got/4 {
				t.Errorf("zones %s: %s has %.2f of the keys, not %.2f", letters, n.Name, want, got)
			}
		}
	}
}
