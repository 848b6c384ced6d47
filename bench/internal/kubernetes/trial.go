package kubernetes

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/gateway"
	"github.com/overten/sluice/bench/internal/verdict"
)

const (
	release = "sluice" // of the chart, and by that the name of its objects
	loadPod = "load"

	gossipSecret = "sluice-gossip-key"
	adminSecret  = "sluice-admin-tokens"

	// rolloutTimeout is for a change of the pods, and policyTimeout for a changed policy, which the kubelet brings once a minute.
	rolloutTimeout = 5 * time.Minute
	policyTimeout  = 3 * time.Minute
	// lastOfKilled is how old the answers are at most that a killed node loses.
	lastOfKilled = 30 * time.Millisecond
)

// A trial is one installation of the chart.
type trial struct {
	cluster
	options options
	values  object // of the chart
	pods    int
}

func newTrial(o options) *trial {
	return &trial{
		namespace: "sluice-test-" + strings.ToLower(rand.Text()[:6]), options: o, pods: 3,
		values: object{
			"replicas": 3, "image": imageValues(o.from), "minReadySeconds": 5,
			"config":    object{"maxKeys": 100_000},
			"resources": resources(),
			"spread":    object{"hosts": "ScheduleAnyway", "zones": "ScheduleAnyway"},
			// The load reads counts at the admin port.
			"secrets":       object{"adminTokens": object{"name": adminSecret}},
			"extraEnv":      []object{{"name": "SLUICE_ADMIN_TOKEN_FILE", "value": "/etc/sluice/admin-tokens/tokens"}},
			"networkPolicy": object{"operators": []object{{"podSelector": object{"matchLabels": object{"app": loadPod}}}}},
			"policy": object{"document": object{"default_tier": "trial", "tiers": object{
				"trial": object{"windows": []object{{"limit": limit, "per": window.String()}}, "concurrent": gateway.Concurrent},
			}}},
		},
	}
}

// resources are those of a node, and of the load: so small that all fit on one machine with two processors.
func resources() object {
	return object{"requests": object{"cpu": "200m", "memory": "256Mi"}, "limits": object{"cpu": 1, "memory": "512Mi"}}
}

// imageValues are the chart's values for an image: the tag begins at the last colon, unless that is of a port.
func imageValues(image string) object {
	if i := strings.LastIndex(image, ":"); i > strings.LastIndex(image, "/") {
		return object{"repository": image[:i], "tag": image[i+1:]}
	}
	return object{"repository": image, "tag": "latest"}
}

// playAll plays the steps until one fails, and returns their results.
func (t *trial) playAll(ctx context.Context) (results []verdict.Result, err error) {
	fmt.Printf("namespace %s\n", t.namespace)
	disks, err := t.hasVolumes(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range steps {
		if (!s.bare || s.disks) && !t.options.steps.Has(s.name) {
			continue
		}
		if s.disks && !disks {
			fmt.Printf("%s: left out, as the cluster has no default storage class\n", s.name)
			continue
		}
		r, err := t.play(ctx, s)
		if err != nil {
			err = fmt.Errorf("%s: %w", s.name, err)
			r.Broken = append(r.Broken, err.Error())
		}
		results = append(results, r)
		fmt.Printf("%s: %s\n", s.name, r.Took.Round(time.Second))
		for _, line := range append(r.Broken, r.Details...) {
			fmt.Println("  " + line)
		}
		if err != nil {
			return results, err
		}
	}
	return results, nil
}

// play plays a step, under load unless it is bare. Bounds that did not hold are in the result. After an error no further step can be
// played.
func (t *trial) play(ctx context.Context, s step) (r verdict.Result, err error) {
	began := time.Now()
	if s.bare {
		err := s.play(ctx, t)
		return verdict.Result{Name: s.name, Took: time.Since(began)}, err
	}
	load, err := t.startLoad(ctx, "-prefix", s.name, "-keys", fmt.Sprint(t.options.keys), "-rate", fmt.Sprint(t.options.rate), "-tls="+fmt.Sprint(s.tls))
	if err != nil {
		return verdict.Result{Name: s.name}, err
	}
	began = time.Now()
	err = s.play(ctx, t)
	if err == nil {
		err = t.settled(ctx)
	}
	took := time.Since(began)
	r, e := load.end()
	r.Name, r.Took = s.name, took
	if e == nil {
		var forgets uint64
		if s.kills {
			forgets = uint64(float64(t.options.rate) * lastOfKilled.Seconds())
		}
		judge(&r, forgets)
	}
	return r, errors.Join(err, e)
}

// judge adds to r.Broken the bounds that did not hold. A node that is killed may lose its last answers: forgets units at most.
func judge(r *verdict.Result, forgets uint64) { verdict.Bounds{Forgets: forgets}.Judge(r) }

// apply gives the chart the values as they are now, and waits until all pods have them.
func (t *trial) apply(ctx context.Context) error {
	if err := t.upgrade(ctx); err != nil {
		return err
	}
	return t.rolledOut(ctx)
}

func (t *trial) upgrade(ctx context.Context) error {
	values, err := json.Marshal(t.values)
	if err != nil {
		return err
	}
	_, err = output(ctx, bytes.NewReader(values), "helm", "upgrade", "--install", release, t.options.chart, "--namespace", t.namespace, "--values", "-")
	return err
}

func (t *trial) rolledOut(ctx context.Context) error {
	_, err := t.kubectl(ctx, "rollout", "status", "statefulset/"+release, "--timeout", rolloutTimeout.String())
	return err
}

// settled waits until all pods are members of one healthy cluster.
func (t *trial) settled(ctx context.Context) error {
	return until(ctx, rolloutTimeout, "a healthy cluster", func(ctx context.Context) error {
		return t.sluice(ctx, podName(0), "status", "--members", fmt.Sprint(t.pods))
	})
}

// secrets are those that the chart needs.
func secrets() []object {
	random := make([]byte, 32)
	_, _ = rand.Read(random) // it never fails
	return []object{
		secret("sluice-key", map[string]string{"key": rand.Text() + rand.Text()}),
		secret(gossipSecret, map[string]string{"keys": base64.StdEncoding.EncodeToString(random)}),
		secret(adminSecret, map[string]string{"tokens": rand.Text()}),
	}
}

func secret(name string, data map[string]string) object {
	return object{"apiVersion": "v1", "kind": "Secret", "metadata": object{"name": name}, "stringData": data}
}

func podName(ordinal int) string { return fmt.Sprintf("%s-%d", release, ordinal) }
