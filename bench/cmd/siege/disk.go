package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/gateway"
	"github.com/overten/sluice/bench/internal/process"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	diskLag     = "sluice_data_dir_lag_seconds"
	diskWritten = "sluice_data_dir_written_bytes_total"

	hangSeconds = 20

	// A node queues up to 32 MiB for its disk, and the garbage collector needs a multiple of that.
	// A node that queued the whole flood would exceed maxExtraMemory.
	floodBytes     = 192 << 20
	maxExtraMemory = 160 << 20
	floodTimeout   = 5 * time.Minute
)

// hangDisk blocks the first node's writes while during is played, and for at least hangSeconds. The
// node must report the lag, and catch up afterwards.
func hangDisk(during play) play {
	return func(ctx context.Context, s *stage) error {
		n := s.fleet.Nodes[0]
		s.mark("the disk hangs at", n)
		err := s.disk.Hang(func() error {
			return errors.Join(during(ctx, s),
				awaitLag(ctx, n, func(seconds uint64) bool { return seconds >= hangSeconds }))
		})
		s.mark("the disk works again at", n)
		return errors.Join(err, awaitLag(ctx, n, func(seconds uint64) bool { return seconds == 0 }))
	}
}

func awaitLag(ctx context.Context, n *fleet.Node, pred func(seconds uint64) bool) error {
	return poll(ctx, settleTimeout, func() error {
		seconds, err := fleet.Metric(ctx, n.AdminAddress(), diskLag)
		if err == nil && !pred(seconds) {
			return fmt.Errorf("%s still has %s %d", n.Name, diskLag, seconds)
		}
		return err
	})
}

// floodDisks makes far more changes than a node queues for its disk. In a cluster of two, both nodes
// store every change, so the second shows what the first would write and how much memory it needs.
func floodDisks(ctx context.Context, s *stage) error {
	hung, healthy := s.fleet.Nodes[0], s.fleet.Nodes[1]
	if err := s.floodUntilWritten(ctx, healthy); err != nil {
		return fmt.Errorf("flooding the disks: %w", err)
	}
	used, err1 := process.ReadMemory(hung.PID())
	normal, err2 := process.ReadMemory(healthy.PID())
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	s.say("peak memory: %d MiB with the hung disk, %d MiB without", used.Peak>>20, normal.Peak>>20)
	if extra := used.Peak - normal.Peak; extra > maxExtraMemory {
		return fmt.Errorf("the hung disk cost %d MiB of memory, more than %d", extra>>20, maxExtraMemory>>20)
	}
	return nil
}

// floodUntilWritten sends batches of checks to the nodes in turn, until n has written floodBytes.
func (s *stage) floodUntilWritten(ctx context.Context, n *fleet.Node) (err error) {
	ctx, cancel := context.WithTimeout(ctx, floodTimeout)
	defer cancel()
	var batch sluicev1.CheckBatchRequest
	for _, key := range gateway.NameKeys("flood", 1000).Names {
		batch.Checks = append(batch.Checks, &sluicev1.CheckRequest{Key: key, Tier: gateway.UnlimitedTier})
	}
	send := func(ctx context.Context, node sluicev1.RateLimiterServiceClient) error {
		_, err := node.CheckBatch(ctx, &batch)
		return err
	}
	for written := uint64(0); written < floodBytes && err == nil; {
		for turn := range 100 {
			if err := s.load.Circle.Call(ctx, turn, send); err != nil {
				return err
			}
		}
		written, err = fleet.Metric(ctx, n.AdminAddress(), diskWritten)
	}
	return err
}
