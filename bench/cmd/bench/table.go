package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"time"

	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/scenario"
	"github.com/overten/sluice/limiter"
)

// tableCommand is the first argument with which this program measures the engine's table of keys alone. Time is an argument of
// the table, so a day passes in moments.
const tableCommand = "table"

// partitions is server.Partitions.
const partitions = 1021

// A table is a limiter.Table whose keys all have the same tier.
type table struct {
	*limiter.Table
	tier *limiter.Tier
}

// measureTable reads a contender from in, and writes its sample to out: with `via: burst` the longest decision, and otherwise by
// how much the table and its keys let the process grow.
func measureTable(in io.Reader, out io.Writer) error {
	var c scenario.Contender
	if err := json.NewDecoder(in).Decode(&c); err != nil {
		return err
	}
	keys, err1 := hashKeys(c.Keys)
	defer runtime.KeepAlive(keys)
	debug.FreeOSMemory() // or the table would fill what the program has left so far
	before, err2 := process.ReadMemory(os.Getpid())
	empty, err3 := limiter.NewTable(limiter.Config{Partitions: partitions, MaxKeys: c.Keys})
	tier, err4 := limiter.NewTier(limiter.TierSpec{Name: "measured", Windows: c.Windows})
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return err
	}
	t := table{empty, tier}
	defer runtime.KeepAlive(t)
	if c.Via == "burst" {
		longest, err := t.longestDecision(slices.Concat(keys...), c)
		if err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(sample{"decision": micros(longest)})
	}
	if err := t.fill(keys, c); err != nil {
		return err
	}
	after, err := process.ReadMemory(os.Getpid()) // no collection is forced
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(sample{"resident": float64(after.Anonymous-before.Anonymous) / float64(c.Keys)})
}

// hashKeys returns n different keys, by partition.
func hashKeys(n int) ([][]limiter.Key, error) {
	secrets, err := limiter.NewSecrets([]byte("a secret for measurements"))
	if err != nil {
		return nil, err
	}
	hasher, keys := limiter.NewHasher(secrets, partitions), make([][]limiter.Key, partitions)
	for i := range n {
		key := hasher.Key(strconv.Itoa(i))
		keys[key.Partition] = append(keys[key.Partition], key)
	}
	return keys, nil
}

// hit counts a hit of key at the time now, and returns an error if it is denied.
func (t table) hit(key limiter.Key, now time.Duration) error {
	if d := t.Check(key, t.tier, 1, limiter.Instant(now)); !d.Allowed {
		return fmt.Errorf("a hit was denied at %v: hits and over must stay within the windows", now)
	}
	return nil
}

// fill counts the hits of c for keys, which are by partition. Each partition has a clock of its own, so one after the other goes
// through the same time, while its few histories stay in the processor's cache.
func (t table) fill(keys [][]limiter.Key, c scenario.Contender) error {
	for _, partition := range keys {
		for hit := range time.Duration(c.Hits) {
			for _, key := range partition {
				if err := t.hit(key, c.Over/time.Duration(c.Hits)*hit); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// longestDecision returns the most processor time that one decision takes, while keys have the hits of c, and when they come back
// after a minute, an hour and a day.
//
// It plays that in five weeks, and the shortest time of each decision counts. So neither interrupts nor the memory that the table
// takes from the system at first are in the result.
func (t table) longestDecision(keys []limiter.Key, c scenario.Contender) (time.Duration, error) {
	const day = 24 * time.Hour
	runtime.LockOSThread() // each thread has a clock of its own
	defer runtime.UnlockOSThread()
	var times []time.Duration // of the hits of one key, from the start of a week
	var now time.Duration
	for _, stage := range []struct {
		hits int
		over time.Duration
	}{{c.Hits, c.Over}, {1, 66 * time.Second}, {40, time.Hour}, {40, day}, {1, 2 * day}} {
		for range stage.hits {
			now += stage.over / time.Duration(stage.hits)
			times = append(times, now)
		}
	}
	took := slices.Repeat([]time.Duration{time.Hour}, len(times)*c.Keys)
	for week := range time.Duration(5) {
		for i := range took {
			begin := process.ThreadTime()
			if err := t.hit(keys[i%c.Keys], week*7*day+times[i/c.Keys]); err != nil {
				return 0, err
			}
			took[i] = min(took[i], process.ThreadTime()-begin)
		}
	}
	return slices.Max(took), nil
}
