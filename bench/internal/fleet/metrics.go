package fleet

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
)

// Page returns a page of the node's port for operators, such as /metrics. It blocks until all of it has come.
func (n *Node) Page(ctx context.Context, path string) (string, error) {
	return readPage(ctx, n.Name, "http://"+n.AdminAddress()+path)
}

// Metric returns the sum of a metric over all its labels, from the admin port of a node or of
// `sluice gateway`. It returns 0 if the process has no such metric.
func Metric(ctx context.Context, adminAddress, name string) (uint64, error) {
	page, err := readPage(ctx, adminAddress, "http://"+adminAddress+"/metrics")
	if err != nil {
		return 0, err
	}
	return sumOf(page, name)
}

func readPage(ctx context.Context, process, url string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	req.Header.Set("Authorization", "Bearer "+adminToken)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", fmt.Errorf("%s: %w", process, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", process, req.URL.Path, resp.Status)
	}
	return string(b), err
}

// Profile records each node's CPU profile for period, rounded up to seconds, in the file prefix-NODE.cpu.prof.
func (f *Fleet) Profile(ctx context.Context, prefix string, period time.Duration) error {
	return Each(f.Answering(), func(n *Node) error {
		profile, err := n.Page(ctx, fmt.Sprintf("/debug/pprof/profile?seconds=%.0f", math.Ceil(period.Seconds())))
		if err != nil {
			return err
		}
		return os.WriteFile(prefix+"-"+n.Name+".cpu.prof", []byte(profile), 0o600)
	})
}

// Counter returns the sum of a counter over all nodes that answer, whatever its labels. A node's counters begin
// with its process. A node without the counter, such as one of an older build, adds nothing.
func (f *Fleet) Counter(ctx context.Context, name string) (sum uint64, err error) {
	for _, n := range f.Answering() {
		page, err := n.Page(ctx, "/metrics")
		if err != nil {
			return 0, err
		}
		c, err := sumOf(page, name)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", n.Name, err)
		}
		sum += c
	}
	return sum, nil
}

// sumOf returns the sum of a counter's lines in a page of metrics.
func sumOf(page, counter string) (sum uint64, err error) {
	for line := range strings.Lines(page) {
		rest, ok := strings.CutPrefix(line, counter)
		if !ok || !strings.HasPrefix(rest, "{") && !strings.HasPrefix(rest, " ") {
			continue
		}
		value, err := strconv.ParseFloat(strings.TrimSpace(rest[strings.LastIndexByte(rest, ' ')+1:]), 64)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", counter, err)
		}
		sum += uint64(value)
	}
	return sum, nil
}
