package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// A step is something that happens to the installation, under load unless it is bare.
type step struct {
	name  string
	bare  bool
	kills bool // a node ends without handing over
	disks bool // it needs volumes, which not every cluster has
	tls   bool // the load speaks TLS
	play  func(context.Context, *trial) error
}

var steps = []step{
	{name: "install", bare: true, play: install},
	{name: "upgrade", play: upgrade},
	{name: "scale-up", play: scaleUp},
	{name: "scale-down", play: scaleDown},
	{name: "evictions", play: evictions},
	{name: "force-deletion", kills: true, play: forceDeletion},
	{name: "policy", play: changePolicy},
	{name: "tls-on", play: peerTLS.change("accept", "dial", "require")},
	{name: "tls-off", play: peerTLS.change("dial", "accept", "")},
	{name: "gossip-off", play: gossipKey.change("dial", "accept", "")},
	{name: "gossip-on", play: gossipKey.change("accept", "dial", "require")},
	{name: "gateways-accept", play: gatewayTLS.change("accept")},
	{name: "gateways-require", tls: true, play: gatewayTLS.change("require")},
	{name: "gateways-back", tls: true, play: gatewayTLS.change("accept")},
	{name: "gateways-off", play: gatewayTLS.change("")},
	{name: "broken-image", play: brokenImage},
	{name: "volumes-on", disks: true, play: turnVolumesOn},
	{name: "stop-all", bare: true, disks: true, play: stopAll},
	{name: "uninstall", bare: true, play: uninstall},
}

// install makes the namespace, where only pods of the restricted profile may run, the nodes, and the pod of the load.
func install(ctx context.Context, t *trial) error {
	namespace := object{"apiVersion": "v1", "kind": "Namespace", "metadata": object{
		"name": t.namespace, "labels": object{"pod-security.kubernetes.io/enforce": "restricted"},
	}}
	if err := t.create(ctx, namespace); err != nil {
		return err
	}
	certificate, err := nodesCertificate()
	if err != nil {
		return err
	}
	if err := t.create(ctx, append(secrets(), certificate, t.loadObject())...); err != nil {
		return err
	}
	if err := t.apply(ctx); err != nil {
		return err
	}
	if _, err := t.kubectl(ctx, "wait", "--for=condition=Ready", "pod/"+loadPod, "--timeout", rolloutTimeout.String()); err != nil {
		return err
	}
	return t.settled(ctx)
}

// loadObject is the pod that waits for load to be made in it.
func (t *trial) loadObject() object {
	return object{
		"apiVersion": "v1", "kind": "Pod", "metadata": object{"name": loadPod, "labels": object{"app": loadPod}},
		"spec": object{
			"automountServiceAccountToken": false, "terminationGracePeriodSeconds": 1,
			"securityContext": object{"runAsNonRoot": true, "seccompProfile": object{"type": "RuntimeDefault"}},
			"volumes": []object{{"name": nodesTLS, "secret": object{
				"secretName": nodesTLS, "items": []object{{"key": authorityKey, "path": authorityKey}},
			}}},
			"containers": []object{{
				"name": loadPod, "image": t.options.loadImage, "args": []string{Command, waitCommand}, "resources": resources(),
				"env":             []object{{"name": tokenVariable, "valueFrom": object{"secretKeyRef": object{"name": adminSecret, "key": "tokens"}}}},
				"volumeMounts":    []object{{"name": nodesTLS, "mountPath": authorityFolder}},
				"securityContext": object{"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": object{"drop": []string{"ALL"}}},
			}},
		},
	}
}

// upgrade changes the image, and restarts the pods also if it is the same.
func upgrade(ctx context.Context, t *trial) error {
	t.values["image"] = imageValues(t.options.image)
	t.values["podAnnotations"] = object{"upgraded": "true"}
	return t.apply(ctx)
}

func scaleUp(ctx context.Context, t *trial) error {
	t.pods = 5
	t.values["replicas"] = t.pods
	return t.apply(ctx)
}

// scaleDown takes one node away at a time, as a key is on two.
func scaleDown(ctx context.Context, t *trial) error {
	for t.pods > 3 {
		t.pods--
		t.values["replicas"] = t.pods
		if err := t.apply(ctx); err != nil {
			return err
		}
		if _, err := t.kubectl(ctx, "wait", "--for=delete", "pod/"+podName(t.pods), "--timeout", rolloutTimeout.String()); err != nil {
			return err
		}
		if err := t.settled(ctx); err != nil {
			return err
		}
	}
	return nil
}

// evictions evicts two pods. The disruption budget must refuse the second until the first is back.
func evictions(ctx context.Context, t *trial) error {
	first, second := podName(1), podName(2)
	if err := t.replaced(ctx, first, func() error { return t.evictInTurn(ctx, first, second) }); err != nil {
		return err
	}
	return t.replaced(ctx, second, func() error {
		return until(ctx, rolloutTimeout, "the second eviction", func(ctx context.Context) error { return t.evict(ctx, second) })
	})
}

// evictInTurn evicts the first pod, and fails if the second can go at the same time.
func (t *trial) evictInTurn(ctx context.Context, first, second string) error {
	if err := until(ctx, rolloutTimeout, "the first eviction", func(ctx context.Context) error { return t.evict(ctx, first) }); err != nil {
		return err
	}
	err := t.evict(ctx, second)
	if err == nil {
		return fmt.Errorf("%s was evicted while %s was away", second, first)
	}
	if !strings.Contains(err.Error(), "disruption budget") {
		return err
	}
	return nil
}

// forceDeletion deletes a pod without waiting for its end, as for a machine that is gone.
func forceDeletion(ctx context.Context, t *trial) error {
	return t.replaced(ctx, podName(1), func() error {
		_, err := t.kubectl(ctx, "delete", "pod", podName(1), "--force", "--grace-period=0")
		return err
	})
}

// replaced calls end, which ends a pod, and waits until another pod of that name is ready.
func (t *trial) replaced(ctx context.Context, pod string, end func() error) error {
	const identity = "jsonpath={.metadata.uid}"
	before, err := t.kubectl(ctx, "get", "pod", pod, "--output", identity)
	if err != nil {
		return err
	}
	if err := end(); err != nil {
		return err
	}
	return until(ctx, rolloutTimeout, "another "+pod, func(ctx context.Context) error {
		now, err := t.kubectl(ctx, "get", "pod", pod, "--output", identity+` {.status.conditions[?(@.type=="Ready")].status}`)
		if err != nil {
			return err
		}
		if now == before+" True" || !strings.HasSuffix(now, " True") {
			return fmt.Errorf("it is not there yet: %s", now)
		}
		return nil
	})
}

// changePolicy adds a tier, and waits until all nodes know it. No pod restarts.
func changePolicy(ctx context.Context, t *trial) error {
	tiers := t.values["policy"].(object)["document"].(object)["tiers"].(object)
	tiers["added"] = object{"windows": []object{{"limit": 1, "per": "1m"}}, "concurrent": 0}
	pods, err := t.identities(ctx)
	if err != nil {
		return err
	}
	if err := t.apply(ctx); err != nil {
		return err
	}
	for i := range t.pods {
		err := until(ctx, policyTimeout, "the added tier at "+podName(i), func(ctx context.Context) error {
			return t.sluice(ctx, podName(i), "check", "--key", "policy", "--tier", "added", "--cost", "0")
		})
		if err != nil {
			return err
		}
	}
	after, err := t.identities(ctx)
	if err == nil && after != pods {
		err = errors.New("pods were restarted")
	}
	return err
}

// identities returns the ids of all pods. A pod that was replaced has another id.
func (t *trial) identities(ctx context.Context) (string, error) {
	return t.kubectl(ctx, "get", "pods", "--selector", "app.kubernetes.io/instance="+release, "--output", "jsonpath={.items[*].metadata.uid}")
}

// waitsForBroken are versions of Kubernetes that wait for a broken pod also when the set is rolled back.
var waitsForBroken = regexp.MustCompile(`"gitVersion": "v1\.35\.[0-3]\b`)

// brokenImage upgrades to an image that does not exist, which stops at the first pod, and rolls back.
func brokenImage(ctx context.Context, t *trial) error {
	good := t.values["image"]
	defer func() { t.values["image"] = good }()
	t.values["image"] = object{"repository": good.(object)["repository"], "tag": "does-not-exist"}
	if err := t.upgrade(ctx); err != nil {
		return err
	}
	last := podName(t.pods - 1)
	err := until(ctx, rolloutTimeout, "that "+last+" gets no image", func(ctx context.Context) error {
		why, err := t.kubectl(ctx, "get", "pod", last, "--output", "jsonpath={.status.containerStatuses[*].state.waiting.reason}")
		if err == nil && !strings.Contains(why, "Image") {
			err = fmt.Errorf("it waits for %q", why)
		}
		return err
	})
	if err != nil {
		return err
	}
	if _, err := output(ctx, nil, "helm", "rollback", release, "--namespace", t.namespace); err != nil {
		return err
	}
	version, err := t.kubectl(ctx, "version", "--output", "json")
	if err != nil {
		return err
	}
	if _, server, _ := strings.Cut(version, `"serverVersion"`); waitsForBroken.MatchString(server) {
		if _, err := t.kubectl(ctx, "delete", "pod", last); err != nil {
			return err
		}
	}
	return t.rolledOut(ctx)
}

// uninstall removes the release, of which nothing may be left.
func uninstall(ctx context.Context, t *trial) error {
	if _, err := output(ctx, nil, "helm", "uninstall", release, "--namespace", t.namespace, "--wait", "--timeout", time.Minute.String()); err != nil {
		return err
	}
	return until(ctx, rolloutTimeout, "that nothing is left", func(ctx context.Context) error {
		left, err := t.kubectl(ctx, "get", "all,configmaps,secrets,poddisruptionbudgets,networkpolicies,endpointslices",
			"--selector", "app.kubernetes.io/instance="+release, "--output", "name")
		if err == nil && left != "" {
			err = fmt.Errorf("there are %s", strings.Join(strings.Fields(left), ", "))
		}
		return err
	})
}
