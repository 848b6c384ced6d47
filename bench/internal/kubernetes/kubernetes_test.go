package kubernetes

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/bench/internal/gateway"
	"github.com/overten/sluice/bench/internal/verdict"
	nodes "github.com/overten/sluice/cluster"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// startNode starts a cluster of one node with the tier of a trial, or with another limit.
func startNode(t *testing.T, limit int) *server.Node {
	t.Helper()
	p, err := policy.Parse(fmt.Appendf(nil, "tiers: {trial: {windows: [{limit: %d, per: %s}], concurrent: 6}}\ndefault_tier: trial\n", limit, window))
	if err != nil {
		t.Fatal(err)
	}
	n, err := server.Start(server.Config{
		GRPC: "127.0.0.1:0", Admin: "127.0.0.1:0", MaxKeys: 1000, Policy: p, Log: slog.New(slog.DiscardHandler),
		Cluster: &nodes.Config{Name: "a", Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
		defer cancel()
		if err := n.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
	return n
}

// loadNode runs the load as a step does, with one call at least, and returns what came of it.
func loadNode(t *testing.T, n *server.Node) (r verdict.Result) {
	t.Helper()
	in, end := io.Pipe()
	from, out := io.Pipe()
	done := make(chan error, 1)
	go func() {
		err := load(t.Context(), []string{"-keys", "50", "-rate", "500", "-service", n.Addr(), "-nodes", n.Addr(), "-admin", n.AdminAddr()}, in, out)
		done <- errors.Join(err, out.CloseWithError(io.EOF))
	}()
	lines := bufio.NewReader(from)
	if line, err := lines.ReadString('\n'); err != nil || line != ready+"\n" {
		t.Fatalf("it prints %q, %v: %v", line, err, <-done)
	}
	fmt.Fprintln(end, "end")
	if err := json.NewDecoder(lines).Decode(&r); err != nil {
		t.Fatalf("%v: %v", err, <-done)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	return r
}

func TestANodeThatKeepsItsLimitHolds(t *testing.T) {
	r := loadNode(t, startNode(t, limit))
	if judge(&r, 0); len(r.Broken) > 0 {
		t.Errorf("%v: %v", r.Broken, r.Details)
	}
}

func TestANodeThatAllowsTooMuchIsFound(t *testing.T) {
	r := loadNode(t, startNode(t, limit+1))
	if judge(&r, 0); r.Over.All != 50 || !strings.Contains(strings.Join(r.Broken, "; "), "over-admitted: 50 units") {
		t.Errorf("over %d, broken %v, want 50 of 50 keys", r.Over.All, r.Broken)
	}
}

func TestJudge(t *testing.T) {
	units := func(n uint64) verdict.Units { return verdict.Units{All: n, Excess: n, Starved: n} }
	for _, c := range []struct {
		result  verdict.Result
		forgets uint64
		want    string // "": all holds
	}{
		{result: verdict.Result{Calls: 10}},
		{result: verdict.Result{Over: units(6), Uncounted: units(6)}, forgets: 6},
		{result: verdict.Result{Over: units(7)}, forgets: 6, want: "over-admitted: 1 units beyond the bound"},
		{result: verdict.Result{Uncounted: units(1)}, want: "allowed and not counted: 1 units beyond the bound"},
		{result: verdict.Result{Denied: 2}, forgets: 6, want: "falsely denied: 2 units beyond tries that may have been counted"},
		{result: verdict.Result{Overcounted: 2}, want: "counted out of nothing: 2 units"},
		{result: verdict.Result{Failed: [gateway.Groups]int{gateway.Patient: 3}}, want: "failed at 5 s: 3 calls"},
		{result: verdict.Result{Leases: gateway.Leases{Lost: 1}}, want: "leases: 1 lost, 0 doubled, 0 left"},
	} {
		judge(&c.result, c.forgets)
		if got := strings.Join(c.result.Broken, "; "); got != c.want {
			t.Errorf("%+v: %q, want %q", c.result, got, c.want)
		}
	}
}

func TestImageValues(t *testing.T) {
	for image, want := range map[string]object{
		"sluice:devel":                      {"repository": "sluice", "tag": "devel"},
		"sluice":                            {"repository": "sluice", "tag": "latest"},
		"localhost:5000/sluice":             {"repository": "localhost:5000/sluice", "tag": "latest"},
		"registry.example.com:1/a/sluice:1": {"repository": "registry.example.com:1/a/sluice", "tag": "1"},
	} {
		if got := imageValues(image); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, want %v", image, got, want)
		}
	}
}

func TestUntilTellsWhyItGaveUp(t *testing.T) {
	err := until(t.Context(), time.Nanosecond, "an answer", func(context.Context) error { return errors.New("no route") })
	if err == nil || !strings.Contains(err.Error(), "an answer: not within 1ns: no route") {
		t.Errorf("it says %v", err)
	}
}
