package main

import (
	"errors"
	"flag"
	"time"

	"github.com/overten/sluice/bench/internal/application"
)

// This file and those whose names begin with "feed" have the parts of `lookup -feed`.

// feedOptions are the flags that only matter with -feed.
type feedOptions struct {
	on      bool
	quiet   time.Duration
	samples int
}

// The least that a run needs for its figures to count. Shorter runs are for trying things out.
const (
	fullQuiet   = 130 * time.Second // Go collects garbage at least every two minutes
	fullSamples = 20
)

func (o *feedOptions) define(flags *flag.FlagSet) {
	flags.BoolVar(&o.on, "feed", false, "measure the feed of changes, which has its own parts")
	flags.DurationVar(&o.quiet, "quiet", fullQuiet, "with -feed: how long CPU time is measured, before and after the caches are filled")
	flags.IntVar(&o.samples, "samples", fullSamples, "with -feed: how often each change is timed at each gateway")
}

// finishFeedFlags applies the defaults that differ with -feed, and checks the flags.
func (c *lookupCommand) finishFeedFlags(flags *flag.FlagSet) error {
	given := map[string]bool{}
	flags.Visit(func(f *flag.Flag) { given[f.Name] = true })
	if !given["active"] {
		c.active = application.Keys
	}
	if !given["ttl"] {
		c.ttl = time.Hour
	}
	if c.feed.quiet < time.Second || c.feed.samples < 1 {
		return errors.New("-quiet must be at least 1s, and -samples positive")
	}
	return c.checkActive(c.spareKeys()+peekBatch, application.Keys)
}

func (c *lookupCommand) feedParts() []lookupPart {
	return append([]lookupPart{{cpuPart, c.playCPU}, {"changes", c.playFeedChanges}}, c.signUpParts()...)
}

// spareKeys returns how many of the active keys known customers leave to spareKey. That is enough
// for all parts at all gateways.
func (c *lookupCommand) spareKeys() int {
	const gateways, floods = 3, 2
	changed := c.feed.samples * len(feedChanges()) * gateways
	return (changed + floods*c.organizationsToDelete(gateways)) * application.KeysPerOrganization
}

// spareKey returns the number of an active key that may be changed or deleted, along with its
// organization. Changing a key that is already cached keeps a full cache from evicting another.
func (c *lookupCommand) spareKey() int {
	c.spared++
	return c.active - c.spared*application.KeysPerOrganization
}
