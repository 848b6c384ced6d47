package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"time"
	"unsafe"

	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/limiter"
)

const (
	day   = 24 * time.Hour
	daily = 10_000

	// Keys use the daily limit evenly, and go on for a fifth of a day, in which the window slides.
	quotaHits = daily * 6 / 5
	quotaGap  = day / daily * 101 / 100 // so that all pass, though old hits may count a little too long

	// Some keys use most of it in a minute.
	burstKeys = 20
	burstHits = 9_000
	burstOver = 50 * time.Second
)

// quotas are the tiers that are measured: with one window, and with several.
var quotas = [...][]limiter.Window{
	{{Limit: daily, Per: day}},
	{{Limit: burstHits, Per: time.Minute}, {Limit: burstHits + 100, Per: time.Hour}, {Limit: daily, Per: day}},
}

// measureQuotas reads processes whose keys use a quota: so many with one long window, and fewer with several, as these take
// as much memory together. What is net is more than the same keys take with one hit each.
func measureQuotas(ctx context.Context, most int, progress io.Writer) (all []sample, err error) {
	for i := range quotas {
		keys := max(1, most*quotaPerWindow/quotaBar(i))
		one, err := read(ctx, filling{keys: keys, hits: 1, over: time.Second})
		if err != nil {
			return nil, err
		}
		timed, err := readProcess(ctx, 0, "quota", "0", strconv.Itoa(i)) // by itself, as the times take memory too
		if err != nil {
			return nil, err
		}
		s, err := readProcess(ctx, keys, "quota", strconv.Itoa(keys), strconv.Itoa(i))
		if err != nil {
			return nil, err
		}
		s.Hits, s.Longest = daily, timed.Longest
		s.divide(one.Resident)
		s.write(progress)
		all = append(all, s)
	}
	return all, nil
}

// holdQuota has keys use one of the quotas, as args say, and holds them. With no key it times decisions.
func holdQuota(args []string) error {
	if len(args) != 2 {
		return errors.New("quota is for the processes that this program starts")
	}
	keys, err1 := strconv.Atoi(args[0])
	tier, err2 := strconv.Atoi(args[1])
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	u, err := newUse(keys+burstKeys, quotas[tier])
	if err != nil {
		return err
	}
	longest := time.Duration(0)
	if keys == 0 {
		longest, err = u.longest()
	} else {
		err = u.evenly(keys)
	}
	if err != nil {
		return err
	}
	h := self(u.table.Keys())
	h.Longest = float64(longest) / float64(time.Microsecond)
	line, err := json.Marshal(h)
	if err != nil {
		return err
	}
	process.Hold(string(line))
	runtime.KeepAlive(u)
	return nil
}

// A use is a table whose keys are asked for by one tier.
type use struct {
	table  *limiter.Table
	hasher limiter.Hasher
	tier   *limiter.Tier
	now    limiter.Instant
	key    []byte
}

func newUse(keys int, windows []limiter.Window) (*use, error) {
	table, err1 := limiter.NewTable(limiter.Config{Partitions: partitions, MaxKeys: keys})
	tier, err2 := limiter.NewTier(limiter.TierSpec{Name: "quota", Windows: windows})
	secrets, err3 := limiter.NewSecrets([]byte("a secret for measurements"))
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	return &use{table: table, hasher: limiter.NewHasher(secrets, partitions), tier: tier, key: []byte("sk_live_0000000000000000")}, nil
}

// named returns the key with a number.
func (u *use) named(key int) limiter.Key {
	name(u.key, uint64(key))
	return u.hasher.Key(unsafe.String(&u.key[0], len(u.key)))
}

// hit counts a hit of a key, which must be admitted.
func (u *use) hit(key int) error {
	if d := u.table.Check(u.named(key), u.tier, 1, u.now); !d.Allowed {
		return fmt.Errorf("a hit of key %d was denied at %v for reason %d", key, time.Duration(u.now), d.Reason)
	}
	return nil
}

// longest returns for how long a single decision kept the processor, at most: while keys use most of their limit within a
// minute, and when they come back after a minute, an hour and a day. It leaves the table empty.
//
// All is done several times, and of each decision the shortest time counts. So neither interrupts nor the memory that the table
// takes from the system at first are in it.
func (u *use) longest() (time.Duration, error) {
	runtime.LockOSThread() // as each thread has a clock of its own
	defer runtime.UnlockOSThread()
	var took []time.Duration // by each decision
	for round := range 5 {
		next := 0
		for _, stage := range []struct {
			hits int
			over time.Duration
		}{{burstHits, burstOver}, {1, 66 * time.Second}, {40, time.Hour}, {40, day}, {1, 2 * day}} {
			for range stage.hits {
				u.now = u.now.Add(stage.over / time.Duration(stage.hits))
				for key := range burstKeys {
					begin := process.ThreadTime()
					if err := u.hit(key); err != nil {
						return 0, err
					}
					t := process.ThreadTime() - begin
					if round == 0 {
						took = append(took, t)
					}
					took[next] = min(took[next], t)
					next++
				}
			}
		}
		for p := range limiter.PartitionID(partitions) {
			u.table.Replace(p, nil, 0)
		}
	}
	return slices.Max(took), nil
}

// evenly has so many keys use their daily limit. Each partition has a clock of its own, so one after the other goes through
// the same hours: their few histories stay in the processor's cache.
func (u *use) evenly(keys int) error {
	byPartition := make([][]int32, partitions)
	for key := range int32(keys) {
		p := u.named(int(key)).Partition
		byPartition[p] = append(byPartition[p], key)
	}
	for _, own := range byPartition {
		u.now = 0
		for range quotaHits {
			u.now = u.now.Add(quotaGap)
			for _, key := range own {
				if err := u.hit(int(key)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
