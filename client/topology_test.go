package client

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client/internal/routes"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// The test vector is that of SipHash's authors: clients must assign keys to partitions as nodes do.
func TestPartitionIsSipHash(t *testing.T) {
	key, message := make([]byte, 16), make([]byte, 15)
	for i := range key {
		key[i] = byte(i)
	}
	for i := range message {
		message[i] = byte(i)
	}
	k0, k1, err := readTopology(&sluicev1.WatchResponse{Nodes: []*sluicev1.Node{{Name: "a", Address: "a:1"}}, RoutingKey: key})
	if err != nil {
		t.Fatal(err)
	}
	const hash uint64 = 0xa129ca6149be45e5
	top := &topology{k0: k0, k1: k1, holders: make([]*node, 4093), routes: new(routes.Table)}
	if got := top.partition(countedKey{name: string(message)}); got != int(hash%4093) {
		t.Errorf("partition %d, want %d", got, hash%4093)
	}
	if got := (&topology{}).partition(countedKey{name: "k"}); got != anywhere {
		t.Errorf("without partitions: %d", got)
	}
}

func TestOrganizationHasTheNodesPartition(t *testing.T) {
	secrets, err := limiter.NewSecrets(make([]byte, limiter.MinSecretLen))
	if err != nil {
		t.Fatal(err)
	}
	hasher := limiter.NewHasher(secrets, 1021)
	k0, k1, err := readTopology(&sluicev1.WatchResponse{Nodes: []*sluicev1.Node{{Name: "a", Address: "a:1"}}, RoutingKey: hasher.RoutingKey()})
	top := &topology{k0: k0, k1: k1, holders: make([]*node, 1021), routes: new(routes.Table)}
	if got, want := top.partition(countedKeyOf("k", "", "acme")), hasher.Organization("acme").Partition; err != nil || got != int(want) {
		t.Errorf("partition %d, want %d (%v)", got, want, err)
	}
}

// Whatever a valid topology has in it, its holders are among its nodes.
func FuzzTopology(f *testing.F) {
	good, err := proto.Marshal(&sluicev1.WatchResponse{
		ViewId: 1, RoutingKey: make([]byte, 16), Holders: []uint32{0, 1, 2},
		Nodes: []*sluicev1.Node{{Name: "a", Address: "127.0.0.1:1"}, {Name: "b", Address: "127.0.0.1:1", Draining: true}},
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Fuzz(func(t *testing.T, data []byte) {
		var res sluicev1.WatchResponse
		if proto.Unmarshal(data, &res) != nil {
			return
		}
		if _, _, err := readTopology(&res); err != nil {
			return
		}
		for _, place := range res.GetHolders() {
			if place > 0 {
				_ = res.GetNodes()[place-1].GetAddress()
			}
		}
	})
}
