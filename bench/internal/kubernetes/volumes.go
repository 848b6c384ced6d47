package kubernetes

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// hasVolumes reports whether the cluster has a default storage class, so that a pod gets a volume without naming one.
func (t *trial) hasVolumes(ctx context.Context) (bool, error) {
	const defaults = `jsonpath={.items[*].metadata.annotations.storageclass\.kubernetes\.io/is-default-class}`
	all, err := t.kubectl(ctx, "get", "storageclasses", "--output", defaults)
	return strings.Contains(all, "true"), err
}

// turnVolumesOn gives the nodes of a running cluster volumes, in the manual's steps.
func turnVolumesOn(ctx context.Context, t *trial) error {
	t.values["persistence"] = object{"enabled": true, "size": "1Gi"}
	if _, err := t.kubectl(ctx, "delete", "statefulset", release, "--cascade=orphan"); err != nil {
		return err
	}
	if err := t.upgrade(ctx); err != nil {
		return err
	}
	for i := range t.pods {
		pod := podName(i)
		err := t.replaced(ctx, pod, func() error {
			_, err := t.kubectl(ctx, "delete", "pod", pod)
			return err
		})
		if err != nil {
			return err
		}
		if err := t.settled(ctx); err != nil {
			return err
		}
	}
	return t.rolledOut(ctx)
}

// What keys have used when all nodes are stopped.
const (
	stoppedKeys = 20
	stoppedUsed = 40
)

// stopAll stops all nodes at once. Their volumes must bring back what keys have used, and a lease.
func stopAll(ctx context.Context, t *trial) error {
	if t.values["persistence"] == nil {
		if err := turnVolumesOn(ctx, t); err != nil {
			return err
		}
	}
	lease, err := t.kubectl(ctx, "exec", podName(0), "--", "/sluice", "acquire", "--key", "stopped-0", "--ttl", "10m")
	if err != nil {
		return err
	}
	for i := range stoppedKeys {
		if err := t.sluice(ctx, podName(i%t.pods), "check", "--key", fmt.Sprintf("stopped-%d", i), "--cost", fmt.Sprint(stoppedUsed)); err != nil {
			return err
		}
	}
	if _, err := t.kubectl(ctx, "delete", "pods", "--selector", "app.kubernetes.io/instance="+release, "--timeout", time.Minute.String()); err != nil {
		return err
	}
	if err := t.rolledOut(ctx); err != nil {
		return err
	}
	if err := t.settled(ctx); err != nil {
		return err
	}
	for i := range stoppedKeys {
		key := fmt.Sprintf("stopped-%d", i)
		answer, err := t.kubectl(ctx, "exec", podName(0), "--", "/sluice", "check", "--key", key, "--cost", "0", "--output", "json")
		if err != nil {
			return err
		}
		var is struct{ Remaining int }
		if err := json.Unmarshal([]byte(answer), &is); err != nil {
			return err
		}
		if is.Remaining != limit-stoppedUsed {
			return fmt.Errorf("%s has %d of %d units left after all nodes were stopped, want %d", key, is.Remaining, limit, limit-stoppedUsed)
		}
	}
	return t.sluice(ctx, podName(0), "release", "--lease-id", strings.TrimSpace(lease))
}
