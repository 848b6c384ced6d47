package ask

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dchest/siphash"
	"google.golang.org/grpc"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A ring says which node leads each key. It doesn't follow later changes, because a node forwards
// the keys that it no longer leads.
type ring struct {
	k0, k1  uint64             // the halves of the routing key
	leaders []uint32           // for each partition, the leader's number from 1 on, or 0
	conns   []*grpc.ClientConn // by those numbers; number 0 is the node that was asked
}

// readRing asks the node at address for the topology, and connects to all members.
func readRing(address string) (*ring, error) {
	seed, err := Dial(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	watch, err := sluicev1.NewTopologyServiceClient(seed).Watch(ctx, &sluicev1.WatchRequest{})
	if err != nil {
		return nil, fmt.Errorf("reading the topology: %w", err)
	}
	topology, err := watch.Recv()
	if err != nil {
		return nil, fmt.Errorf("reading the topology: %w", err)
	}
	key := topology.GetRoutingKey()
	if len(key) != 16 || len(topology.GetHolders()) == 0 {
		return nil, errors.New("the topology has no routing key or no partitions")
	}
	r := &ring{binary.LittleEndian.Uint64(key), binary.LittleEndian.Uint64(key[8:]), topology.GetHolders(), []*grpc.ClientConn{seed}}
	for _, node := range topology.GetNodes() {
		conn, err := Dial(cmp.Or(node.GetAddress(), address))
		if err != nil {
			return nil, err
		}
		r.conns = append(r.conns, conn)
	}
	return r, nil
}

// asker returns an Asker that sends each leader its keys by CheckBatch, all at the same time.
func (r *ring) asker(tier string) Asker {
	parts, askers := make([][]string, len(r.conns)), make([]Asker, len(r.conns))
	for i, conn := range r.conns {
		askers[i] = checkBatch(tier).over(conn)
	}
	return func(ctx context.Context, keys []string) (denied int, err error) {
		for _, key := range keys {
			leader := r.leaders[siphash.Hash(r.k0, r.k1, []byte(key))%uint64(len(r.leaders))]
			parts[leader] = append(parts[leader], key)
		}
		denials, errs := make([]int, len(parts)), make([]error, len(parts))
		var calls sync.WaitGroup
		for i, part := range parts {
			if len(part) > 0 {
				calls.Go(func() { denials[i], errs[i] = askers[i](ctx, part) })
			}
		}
		calls.Wait()
		for i := range parts {
			denied, parts[i] = denied+denials[i], parts[i][:0]
		}
		return denied, errors.Join(errs...)
	}
}
