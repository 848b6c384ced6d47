package kubernetes

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/verdict"
)

// A cluster is a namespace of Kubernetes, reached by kubectl and helm.
type cluster struct{ namespace string }

// kubectl runs a command in the namespace and returns what it prints.
func (c *cluster) kubectl(ctx context.Context, args ...string) (string, error) {
	return output(ctx, nil, "kubectl", append([]string{"--namespace", c.namespace}, args...)...)
}

// create makes objects, or changes them.
func (c *cluster) create(ctx context.Context, objects ...object) error {
	list, err := json.Marshal(object{"apiVersion": "v1", "kind": "List", "items": objects})
	if err != nil {
		return err
	}
	_, err = output(ctx, strings.NewReader(string(list)), "kubectl", "--namespace", c.namespace, "apply", "-f", "-")
	return err
}

// An object is one of Kubernetes, or a part of it.
type object map[string]any

// sluice runs a command of sluice in a node's pod.
func (c *cluster) sluice(ctx context.Context, pod string, args ...string) error {
	_, err := c.kubectl(ctx, append([]string{"exec", pod, "--", "/sluice"}, args...)...)
	return err
}

// evict asks for a pod to go, as kubectl drain does. The pod's disruption budget may refuse it.
func (c *cluster) evict(ctx context.Context, pod string) error {
	eviction, err := json.Marshal(object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": pod, "namespace": c.namespace}})
	if err != nil {
		return err
	}
	path := fmt.Sprintf("/api/v1/namespaces/%s/pods/%s/eviction", c.namespace, pod)
	_, err = output(ctx, strings.NewReader(string(eviction)), "kubectl", "create", "--raw", path, "-f", "-")
	return err
}

// poll is how often until calls look.
const poll = 500 * time.Millisecond

// until calls look again and again until it returns nil. After timeout it returns look's last error.
func until(ctx context.Context, timeout time.Duration, what string, look func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ticker := time.NewTicker(poll)
	defer ticker.Stop()
	var last error
	for {
		err := look(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil {
			last = err // and not that time was up
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s: not within %v: %w", what, timeout, last)
		case <-ticker.C:
		}
	}
}

// output runs a program and returns what it prints.
func output(ctx context.Context, in io.Reader, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin = in
	return process.Output(cmd)
}

// A remoteLoad is the load of one step, as it runs in its pod.
type remoteLoad struct {
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    *bufio.Reader
	stderr strings.Builder
}

// startLoad starts the load, and returns when it runs at its full rate.
func (c *cluster) startLoad(ctx context.Context, args ...string) (*remoteLoad, error) {
	args = append([]string{"--namespace", c.namespace, "exec", "--stdin", loadPod, "--", "/sluice", Command, loadCommand}, args...)
	l := &remoteLoad{cmd: exec.CommandContext(ctx, "kubectl", args...)}
	l.cmd.Stderr = &l.stderr
	out, err := l.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	l.out = bufio.NewReader(out)
	if l.in, err = l.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := l.cmd.Start(); err != nil {
		return nil, err
	}
	if line, err := l.out.ReadString('\n'); err != nil || strings.TrimSpace(line) != ready {
		return nil, l.failed(errors.Join(err, l.in.Close()))
	}
	return l, nil
}

// end ends the load and returns its result.
func (l *remoteLoad) end() (r verdict.Result, err error) {
	if _, err := io.WriteString(l.in, "end\n"); err != nil {
		return r, l.failed(err)
	}
	if err := json.NewDecoder(l.out).Decode(&r); err != nil {
		return r, l.failed(err)
	}
	if err := l.cmd.Wait(); err != nil {
		return r, l.failed(err)
	}
	return r, nil
}

// failed waits for the end of the command, and returns err with what it wrote to standard error.
func (l *remoteLoad) failed(err error) error {
	_ = l.cmd.Wait()
	return fmt.Errorf("the load: %w: %s", err, strings.TrimSpace(l.stderr.String()))
}
