package sickness

import (
	"fmt"
	"math"
	"testing"
	"time"
)

func TestASickNodeIsSetAsideAndStaysThere(t *testing.T) {
	for name, fault := range map[string]struct {
		harm   func(c *cluster, n *node)
		within time.Duration
	}{
		"a tight CPU limit": {(*cluster).stutter, 5 * time.Second},
		"a loose CPU limit": {func(c *cluster, n *node) { c.pause(n, 40*ms, 60*ms) }, 10 * time.Second},
		"stalls":            {func(c *cluster, n *node) { c.pause(n, 400*ms, 600*ms) }, 5 * time.Second},
		"freezes":           {func(c *cluster, n *node) { c.pause(n, 3*time.Second, 2*time.Second) }, 9 * time.Second},
		"rare freezes":      {func(c *cluster, n *node) { c.pause(n, 2*time.Second, 18*time.Second) }, 23 * time.Second},
		"10% loss":          {func(c *cluster, n *node) { c.delayLinks(n, c.loss(0.1)) }, 7 * time.Second},
		"3% loss":           {func(c *cluster, n *node) { c.delayLinks(n, c.loss(0.03)) }, 20 * time.Second},
		"a steady delay":    {func(c *cluster, n *node) { c.delayLinks(n, steady(50*ms)) }, 5 * time.Second},
		"it rejects calls": {func(c *cluster, n *node) {
			c.stutter(n)
			n.load.Overloaded = true
		}, 5 * time.Second},
		"it has the largest customer": {func(c *cluster, n *node) {
			c.stutter(n)
			n.load.CPU = 0.35
		}, 5 * time.Second},
		"in a slow network": {func(c *cluster, n *node) {
			c.delay = func(_, _ *node) time.Duration { return 15 * ms }
			c.run(window)
			c.pause(n, 400*ms, 600*ms)
		}, 6 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			for _, size := range []int{3, 5} {
				forSeeds(t, size, func(c *cluster) {
					n := c.nodes[0]
					fault.harm(c, n)
					c.await(n, true, fault.within)
					c.run(firstWait + 5*time.Second)
					if s := n.status(); !s.Aside || s.Times != 1 {
						c.Errorf("it did not stay aside: %+v", s)
					}
					c.wantNeverAside(c.nodes[1:])
				})
			}
		})
	}
}

func TestNobodyIsSetAside(t *testing.T) {
	for name, harm := range map[string]func(c *cluster, n *node){
		"a short pause": func(c *cluster, n *node) { c.pause(n, time.Second, time.Hour) },
		"a long pause":  func(c *cluster, n *node) { c.pause(n, 20*time.Second, time.Hour) },
		"a pause that is longer than the window": func(c *cluster, n *node) {
			c.pause(n, window+5*time.Second, time.Hour)
		},
		"one bad second": func(c *cluster, n *node) {
			c.stutter(n)
			c.run(1500 * ms)
			n.resumes = nil
		},
		"one bad link": func(c *cluster, n *node) {
			c.delay = func(from, to *node) time.Duration {
				if from == n && to == c.nodes[1] {
					return c.loss(0.3)()
				}
				return 0
			}
		},
		"loss everywhere": func(c *cluster, _ *node) {
			c.delay = func(_, _ *node) time.Duration { return c.loss(0.05)() }
		},
		"a slow network that is a little slower for one": func(c *cluster, n *node) {
			c.delay = func(from, to *node) time.Duration {
				if from == n || to == n {
					return 11 * ms
				}
				return 9 * ms
			}
		},
		"another data center": func(c *cluster, n *node) { c.delayLinks(n, steady(8*ms)) },
		"all stutter": func(c *cluster, _ *node) {
			for _, n := range c.nodes {
				c.stutter(n)
				c.run(time.Duration(c.rand.IntN(100)) * ms)
			}
		},
		"a flood, on a machine that has other work too": func(c *cluster, n *node) {
			n.load.CPU, n.load.Overloaded = 0.65, true
			c.stutter(n)
		},
		"a hot key that comes and goes": func(c *cluster, n *node) {
			for range 3 {
				c.stutter(n)
				c.run(300 * ms)
				n.load.CPU = 1
				c.run(5 * time.Second)
				n.load.CPU, n.resumes = 0.05, nil
				c.run(3 * time.Second)
			}
		},
		"the busiest node reaches the CPU limit that all have": func(c *cluster, n *node) {
			for _, other := range c.nodes {
				other.load = Load{CPU: 0.02, Capacity: 0.1}
			}
			n.load.CPU = 0.1
			c.stutter(n)
		},
		"overload that ends": func(c *cluster, n *node) {
			n.load.Overloaded, c.nodes[1].load.Overloaded = true, true
			c.stutter(n)
			c.run(10 * time.Second)
			n.load.Overloaded, c.nodes[1].load.Overloaded, n.resumes = false, false, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, size := range []int{2, 3, 5} {
				forSeeds(t, size, func(c *cluster) {
					harm(c, c.nodes[0])
					c.run(window + 15*time.Second)
					c.wantNeverAside(c.nodes)
				})
			}
		})
	}
}

func TestStatusHasWhatWasMeasured(t *testing.T) {
	forSeeds(t, 3, func(c *cluster) {
		n := c.setAside()
		c.run(20 * time.Second)
		// A probe is late if it arrives in the first 60 ms of a pause.
		if m := n.status().Measured; math.Abs(m.Late-0.6) > 0.05 || m.OtherLate != 0 || m.Slowest.Round(10*ms) != 80*ms {
			c.Errorf("measured %+v", m)
		}
	})
}

func TestASickNodeServesUntilAnObstacleIsGone(t *testing.T) {
	for _, test := range []struct {
		want  Obstacle
		block func(other *node)
	}{
		{"n1 is joining", func(n *node) { n.load.Joining = true }},
		{"n1 is shutting down", func(n *node) { n.Draining = true }},
		{"n1 is short of CPU", func(n *node) { n.load.Overloaded = true }},
		{"n1 is short of CPU", func(n *node) { n.load.Capacity = 0.07 }},
		{"n1 is close to --max-keys or --max-lease-mib", func(n *node) { n.load.Memory = 0.85 }},
		{"n1 has --set-aside=false", func(n *node) { n.Allows = false }},
	} {
		c := newCluster(t, 5, 1)
		n, other := c.nodes[0], c.nodes[1]
		before := *other
		test.block(other)
		c.stutter(n)
		c.run(10 * time.Second)
		if s := n.status(); !s.Sick || s.Times > 0 || s.Obstacle != test.want {
			t.Errorf("got %+v, want %q", s, test.want)
		}
		*other = before
		c.await(n, true, time.Second)
	}
}

func TestANodeThatRecoversBehindAnObstacleKeepsServing(t *testing.T) {
	forSeeds(t, 3, func(c *cluster) {
		c.nodes[1].load.Joining = true
		c.stutter(c.nodes[0])
		c.run(10 * time.Second)
		c.nodes[0].resumes = nil
		c.run(3 * time.Second)
		c.nodes[1].load.Joining = false
		c.run(window)
		if s := c.nodes[0].status(); s.Times > 0 || s.Sick || s.Obstacle != "" {
			c.Errorf("got %+v", s)
		}
	})
}

func TestTheWaitDoublesAndStartsOver(t *testing.T) {
	c := newCluster(t, 3, 1)
	check := func(want time.Duration) {
		t.Helper()
		n := c.setAside()
		n.resumes = nil
		if took := c.await(n, false, want+3*time.Second); took < want || n.status().Obstacle != "" {
			t.Errorf("it returned after %v with %+v, want %v", took, n.status(), want)
		}
	}
	for _, seconds := range []time.Duration{30, 60, 120, 240, 480, 960, 1920, 1920} {
		check(seconds * time.Second)
	}
	c.run(longestWait)
	check(30 * time.Second)
}

// flap cuts n off from the others and repairs its link, so many times. Gossip drops n halfway through each outage.
func (c *cluster) flap(n *node, times int, down, up time.Duration) {
	for range times {
		c.delayLinks(n, steady(time.Hour))
		c.run(down / 2)
		n.dropped, n.alone = true, true
		c.run(down / 2)
		c.delay, n.dropped, n.alone = nil, false, false
		c.run(up)
	}
}

func TestAFlappingLinkIsOneIncident(t *testing.T) {
	const s = time.Second
	for _, link := range []struct{ down, up time.Duration }{{4 * s, 4 * s}, {2 * s, 2 * s}, {10 * s, 3 * s}, {3 * s, 15 * s}} {
		t.Run(fmt.Sprint(link.down, " down, ", link.up, " up"), func(t *testing.T) {
			for _, size := range []int{3, 5} {
				forSeeds(t, size, func(c *cluster) {
					n := c.nodes[0]
					c.flap(n, 6, link.down, link.up)
					if got := n.status(); got.Times < 2 || got.ReturnsIn > firstWait {
						c.Errorf("got %+v, want it set aside several times, and the first wait", got)
					}
					c.await(n, false, firstWait+alertFor)
					c.wantNeverAside(c.nodes[1:])
				})
			}
		})
	}
}

func TestAnEarlyReturnNeitherDoublesNorResetsTheWait(t *testing.T) {
	c := newCluster(t, 3, 1)
	n, other := c.nodes[0], c.nodes[1]
	for _, want := range []time.Duration{firstWait, 2 * firstWait, 4 * firstWait} {
		c.setAside()
		other.Draining = true
		c.await(n, false, time.Second)
		other.Draining = false
		c.await(n, true, time.Second)
		if got := n.status().ReturnsIn; got != want {
			t.Errorf("it returns in %v, want %v", got, want)
		}
		n.resumes = nil
		c.await(n, false, want+alertFor)
	}
}

func TestANodeThatRecoversAfterAnEarlyReturnWaitsLongerTheNextTime(t *testing.T) {
	c := newCluster(t, 3, 1)
	n, other := c.setAside(), c.nodes[1]
	n.resumes, other.Draining = nil, true
	c.await(n, false, time.Second)
	c.run(2 * firstWait)
	other.Draining = false
	if got := c.setAside().status().ReturnsIn; got != 2*firstWait {
		t.Errorf("it returns in %v, want %v", got, 2*firstWait)
	}
}

func TestNoiseOnTheOthersDoesNotMakeANodeWell(t *testing.T) {
	forSeeds(t, 3, func(c *cluster) {
		n := c.setAside()
		c.delay = func(_, _ *node) time.Duration { return c.loss(0.025)() }
		c.run(3 * window)
		if s := n.status(); !s.Aside || s.Times != 1 {
			c.Errorf("got %+v", s)
		}
	})
}

func TestOneLateProbeDoesNotRestartTheWait(t *testing.T) {
	forSeeds(t, 3, func(c *cluster) {
		n := c.setAside()
		c.run(10 * time.Second)
		n.resumes = nil
		c.run(20 * time.Second)
		c.pause(n, 200*ms, time.Hour)
		c.await(n, false, 13*time.Second)
	})
}

func TestAllNodesProbeQuicklyAfterALateProbeAndThenCalmDown(t *testing.T) {
	forSeeds(t, 3, func(c *cluster) {
		probesOfBystander := func() int {
			start := c.now
			c.run(5 * time.Second)
			_, all := c.nodes[2].detector.observer.peers["n0"].trips.countSince(start)
			return all
		}
		c.nodes[0].arrival[c.nodes[1]] = c.now.Add(500 * ms)
		alert := probesOfBystander()
		c.run(alertFor)
		if calm := probesOfBystander(); alert < 120 || calm > 35 {
			c.Errorf("%d probes in 5 s at first, and %d later", alert, calm)
		}
	})
}

func TestANodeThatFallsSickJustBeforeItsReturnStaysAside(t *testing.T) {
	forSeeds(t, 3, func(c *cluster) {
		n := c.setAside()
		n.resumes = nil
		c.run(firstWait)
		c.run(n.status().ReturnsIn - time.Second)
		c.pause(n, 1500*ms, time.Second)
		c.run(20 * time.Second)
		if s := n.status(); !s.Aside || s.Times != 1 {
			c.Errorf("got %+v", s)
		}
	})
}

func TestFrozenTimeDoesNotCountAsWell(t *testing.T) {
	forSeeds(t, 3, func(c *cluster) {
		n := c.setAside()
		c.pause(n, time.Minute, time.Hour)
		if took := c.await(n, false, 2*time.Minute); took < time.Minute+firstWait {
			c.Errorf("it returned after %v: %+v", took, n.status())
		}
	})
}

func TestMeasurementsOutliveMembershipButNotTheProcess(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		forSeeds(t, 3, func(c *cluster) {
			n := c.nodes[0]
			for range 2 {
				if restarts {
					n.boot++
					c.run(time.Second)
				}
				c.pause(n, 4*time.Second, time.Hour)
				c.run(2 * time.Second)
				n.dropped = true
				c.run(2 * time.Second)
				n.dropped = false
				c.run(time.Second)
			}
			if n.status().Aside == restarts {
				c.Errorf("restarts: %v, got %+v", restarts, n.status())
			}
		})
	}
}

func TestASickNodeReturnsWhenItIsNeeded(t *testing.T) {
	for name, test := range map[string]struct {
		want   Obstacle
		change func(c *cluster, other *node)
	}{
		"death":     {tooFewServing, func(_ *cluster, n *node) { n.dropped = true }},
		"drain":     {tooFewServing, func(_ *cluster, n *node) { n.Draining = true }},
		"firewall":  {tooFewServing, func(c *cluster, n *node) { c.delayLinks(n, steady(time.Hour)) }},
		"overload":  {"n1 is overloaded", func(_ *cluster, n *node) { n.load.Overloaded = true }},
		"many keys": {"n1 is close to --max-keys or --max-lease-mib", func(_ *cluster, n *node) { n.load.Memory = 0.95 }},
		"rollback":  {"n1 has --set-aside=false", func(_ *cluster, n *node) { n.Allows = false }},
	} {
		t.Run(name, func(t *testing.T) {
			forSeeds(t, 3, func(c *cluster) {
				n := c.setAside()
				test.change(c, c.nodes[1])
				c.await(n, false, 3*time.Second)
				if got := n.status().Obstacle; got != test.want {
					c.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestASickNodeIsStillReportedWhenOnlyOnePeerIsLeft(t *testing.T) {
	for name, harm := range map[string]func(c *cluster, n *node){
		"stutter": (*cluster).stutter,
		"freezes": func(c *cluster, n *node) { c.pause(n, 3*time.Second, 2*time.Second) },
		"loss":    func(c *cluster, n *node) { c.delayLinks(n, c.loss(0.1)) },
	} {
		t.Run(name, func(t *testing.T) {
			forSeeds(t, 3, func(c *cluster) {
				sick, dead, left := c.nodes[0], c.nodes[1], c.nodes[2]
				harm(c, sick)
				c.await(sick, true, 15*time.Second)
				c.pause(dead, 24*time.Hour, 0)
				c.run(5 * time.Second)
				dead.dropped = true
				c.run(5 * time.Second)
				for range 120 {
					c.run(time.Second)
					if s := sick.status(); !s.Sick || s.Aside || s.Obstacle != tooFewServing || left.status().Sick {
						c.Fatalf("the sick node has %+v, and the other one %+v", s, left.status())
					}
				}
				sick.resumes, c.delay = nil, nil
				c.run(moment + alertFor + time.Second)
				if s := sick.status(); s.Sick || s.Obstacle != "" {
					c.Errorf("after its recovery, it has %+v", s)
				}
			})
		})
	}
}

func TestOnePeerAloneFindsNoNodeSick(t *testing.T) {
	forSeeds(t, 2, func(c *cluster) {
		c.delayLinks(c.nodes[0], c.loss(0.1))
		c.run(2 * window)
		for _, n := range c.nodes {
			if suspects := n.detector.Suspects(); n.status().Sick || len(suspects) > 0 {
				c.Errorf("%s has %+v, and suspects %v", n.Name, n.status(), suspects)
			}
		}
	})
}

func TestOneRejectionBringsNoNodeBack(t *testing.T) {
	forSeeds(t, 3, func(c *cluster) {
		n := c.setAside()
		c.pause(n, 3*time.Second, time.Hour)
		c.nodes[1].load.Overloaded = true
		c.run(time.Second)
		c.nodes[1].load.Overloaded = false
		c.run(10 * time.Second)
		if s := n.status(); !s.Aside || s.Times != 1 {
			c.Errorf("got %+v", s)
		}
	})
}

func TestANodeThatTheOthersNeedStaysLongerEachTime(t *testing.T) {
	c := newCluster(t, 3, 1)
	n := c.setAside()
	for _, want := range []time.Duration{firstWait, 2 * firstWait, 4 * firstWait} {
		c.nodes[1].load.Overloaded = true
		c.await(n, false, 3*time.Second)
		c.nodes[1].load.Overloaded = false
		if took := c.await(n, true, want+time.Second); took < want-time.Second {
			t.Errorf("it served for %v, want %v", took, want)
		}
	}
	if got := n.status().ReturnsIn; got != firstWait {
		t.Errorf("it has been sick only once, and returns in %v", got)
	}
}

func TestAWellNodeMakesRoomForASickOne(t *testing.T) {
	forSeeds(t, 3, func(c *cluster) {
		n := c.setAside()
		n.resumes, n.detector.standing.wait = nil, longestWait
		c.run(time.Minute)
		c.stutter(c.nodes[1])
		c.await(c.nodes[1], true, 6*time.Second)
		c.await(n, false, 0)
	})
}

func TestAFaultThatMovesToAnotherNodeIsFollowed(t *testing.T) {
	for _, size := range []int{3, 5} {
		forSeeds(t, size, func(c *cluster) {
			first, second := c.setAside(), c.nodes[1]
			c.run(window)
			first.resumes = nil
			c.stutter(second)
			c.await(second, true, 14*time.Second)
			c.run(2 * window)
			if a, b := first.status(), second.status(); a.Aside || !b.Aside || a.Times+b.Times != 2 {
				c.Errorf("got %+v and %+v", a, b)
			}
		})
	}
}

func TestAFaultThatMovesIsFollowedEvenIfNoNodeMayBeSetAside(t *testing.T) {
	forSeeds(t, 3, func(c *cluster) {
		first, second := c.nodes[0], c.nodes[1]
		first.Allows = false
		c.stutter(first)
		c.run(window)
		first.resumes = nil
		c.stutter(second)
		c.run(14 * time.Second)
		if a, b := first.status(), second.status(); a.Sick || !b.Sick {
			c.Errorf("got %+v and %+v", a, b)
		}
	})
}

func TestOfTwoSickNodesOneIsAside(t *testing.T) {
	forSeeds(t, 5, func(c *cluster) {
		a, b := c.nodes[1], c.nodes[3]
		c.nodes[0].load.Joining = true
		c.stutter(a)
		c.stutter(b)
		c.run(10 * time.Second)
		c.nodes[0].load.Joining = false // so that both decide at once
		c.run(10 * time.Second)
		if a.status().Aside == b.status().Aside || a.status().Times > 0 && !a.status().Aside || a.status().Times+b.status().Times > 2 {
			c.Errorf("got %+v and %+v", a.status(), b.status())
		}
	})
}

func TestAside(t *testing.T) {
	serving := func(name string) Member { return Member{Name: name, Allows: true} }
	sick := func(name string) Member { return Member{Name: name, Allows: true, WantsAside: true} }
	draining := Member{Name: "0", Allows: true, WantsAside: true, Draining: true}
	for _, test := range []struct {
		members []Member
		want    string
	}{
		{[]Member{serving("a"), serving("b"), serving("c")}, ""},
		{[]Member{serving("a"), serving("b"), sick("c")}, "c"},
		{[]Member{sick("c"), sick("b"), serving("a")}, "b"},
		{[]Member{serving("a"), sick("c")}, ""},
		{[]Member{serving("a"), sick("c"), draining}, ""},
		{[]Member{serving("a"), serving("b"), sick("c"), draining}, "c"},
		{[]Member{serving("a"), serving("b"), sick("c"), {Name: "old", Draining: true}}, ""},
	} {
		if got := Aside(test.members); got != test.want {
			t.Errorf("%+v: got %q, want %q", test.members, got, test.want)
		}
	}
}
