package target

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/overten/sluice/bench/internal/ask"
	"github.com/overten/sluice/bench/internal/fleet"
)

// startGubernator starts nodes of Gubernator, with room for all keys, which log errors only. Several nodes find each other by its
// gossip, which names a node by its host and knows it by its IP. So each gets a host name, which takes root, and an address of
// 127.0.0.0/8.
func (t *Target) startGubernator(ctx context.Context) error {
	c := t.config
	program := filepath.Join(c.Peers, "gubernator")
	if _, err := os.Stat(program); err != nil {
		return fmt.Errorf("%w: gubernator", ErrNoProgram)
	}
	free, err := fleet.FreeAddresses(3 * c.Nodes)
	if err != nil {
		return err
	}
	address := func(node, i int) string { return fmt.Sprintf("127.0.0.%d:%s", node+1, port(free[3*node+i])) }
	var known []string
	for node := range c.Nodes {
		t.Addrs, known = append(t.Addrs, address(node, 0)), append(known, address(node, 2))
	}
	settings := []string{fmt.Sprint("GUBER_CACHE_SIZE=", max(50_000, 2*c.Keys)), "GUBER_LOG_LEVEL=error"}
	t.Settings = strings.Join(settings, " ")
	for node, grpc := range t.Addrs {
		name, line := fmt.Sprint("gubernator-", node+1), []string{program}
		if c.Nodes > 1 {
			line = []string{"unshare", "--uts", "sh", "-c", `hostname "$0" && exec "$1"`, name, program}
		}
		env := slices.Concat(settings, []string{
			"GUBER_GRPC_ADDRESS=" + grpc, "GUBER_ADVERTISE_ADDRESS=" + grpc, "GUBER_HTTP_ADDRESS=" + address(node, 1), "GUBER_INSTANCE_ID=" + name,
			"GUBER_PEER_DISCOVERY_TYPE=member-list", "GUBER_MEMBERLIST_ADDRESS=" + known[node], "GUBER_MEMBERLIST_BIND_ADDRESS=" + known[node],
			"GUBER_MEMBERLIST_KNOWN_NODES=" + strings.Join(known, ","),
		})
		if err := t.launch(ctx, name, grpc, env, line...); err != nil {
			return err
		}
	}
	for _, grpc := range t.Addrs {
		if err := poll(ctx, func() error { return ask.GubernatorKnows(ctx, grpc, c.Nodes) }); err != nil {
			return err
		}
	}
	return nil
}

// startRatelimit starts instances of envoyproxy/ratelimit and their Redis. They pipeline concurrent commands, as the program's manual
// recommends for high load.
func (t *Target) startRatelimit(ctx context.Context) error {
	c := t.config
	if c.RatelimitFiles == "" {
		c.RatelimitFiles = filepath.Join(c.Dir, "config")
		limits := fmt.Sprintf("domain: bench\ndescriptors:\n  - key: api_key\n    rate_limit: {unit: minute, requests_per_unit: %d}\n", ask.Limit)
		if err := os.MkdirAll(c.RatelimitFiles, 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(c.RatelimitFiles, "bench.yaml"), []byte(limits), 0o600); err != nil {
			return err
		}
	}
	if err := t.startRedis(ctx); err != nil {
		return err
	}
	redisAddress := t.Addrs[0]
	settings := []string{"DISABLE_STATS=true", "USE_STATSD=false", "LOG_LEVEL=error", "REDIS_PIPELINE_WINDOW=150us", "REDIS_PIPELINE_LIMIT=32"}
	settings = append(settings, c.RatelimitEnv...)
	t.Addrs, t.Settings = nil, strings.Join(settings, " ")+"; "+t.Settings
	for node := range max(1, c.Nodes) {
		free, err := fleet.FreeAddresses(3)
		if err != nil {
			return err
		}
		env := slices.Concat(settings, []string{
			"RUNTIME_ROOT=" + filepath.Dir(c.RatelimitFiles), "RUNTIME_APPDIRECTORY=" + filepath.Base(c.RatelimitFiles), "RUNTIME_SUBDIRECTORY=", "RUNTIME_WATCH_ROOT=false",
			"HOST=127.0.0.1", "GRPC_HOST=127.0.0.1", "DEBUG_HOST=127.0.0.1", "GRPC_PORT=" + port(free[0]), "PORT=" + port(free[1]), "DEBUG_PORT=" + port(free[2]),
			"BACKEND_TYPE=redis", "REDIS_SOCKET_TYPE=tcp", "REDIS_URL=" + redisAddress,
		})
		if err := t.launch(ctx, fmt.Sprint("ratelimit-", node+1), free[0], env, filepath.Join(c.Peers, "ratelimit")); err != nil {
			return err
		}
		t.Addrs = append(t.Addrs, free[0])
	}
	return nil
}

// startRedis starts a Redis that keeps nothing on disk. With several nodes it gets one replica, because a cluster of Sluice also
// keeps each count twice.
func (t *Target) startRedis(ctx context.Context) error {
	free, err := fleet.FreeAddresses(2)
	if err != nil {
		return err
	}
	primary, replica := free[0], free[1]
	threads := strconv.Itoa(max(1, runtime.NumCPU()/2))
	launch := func(name, address string, more ...string) error {
		line := []string{
			"redis-server", "--bind", "127.0.0.1", "--port", port(address), "--dir", t.config.Dir, "--dbfilename", name + ".rdb",
			"--save", "", "--appendonly", "no", "--io-threads", threads, "--repl-diskless-sync-delay", "0",
		}
		return t.launch(ctx, name, address, nil, append(line, more...)...)
	}
	t.Addrs, t.Settings = []string{primary}, "redis-server --save '' --appendonly no --io-threads "+threads
	if err := launch("redis", primary); err != nil || t.config.Nodes <= 1 {
		return err
	}
	t.Settings += ", and one replica"
	if err := launch("redis-replica", replica, "--replicaof", "127.0.0.1", port(primary)); err != nil {
		return err
	}
	return awaitReplication(ctx, replica)
}

// awaitReplication waits until the Redis replica at address follows its primary.
func awaitReplication(ctx context.Context, address string) error {
	replica := redis.NewClient(&redis.Options{Addr: address, Protocol: 2})
	defer replica.Close()
	return poll(ctx, func() error {
		info, err := replica.Info(ctx, "replication").Result()
		if err == nil && !strings.Contains(info, "master_link_status:up") {
			err = fmt.Errorf("the Redis replica at %s has not connected to its primary", address)
		}
		return err
	})
}

// port returns the port of host:port.
func port(address string) string {
	_, p, _ := net.SplitHostPort(address)
	return p
}
