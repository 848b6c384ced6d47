// Command compareratelimit asks envoyproxy/ratelimit, with its Redis, and a node of Sluice the same, by the same files, and fails if an answer
// differs in another way than docs/ratelimit.md says.
//
//	make compare-ratelimit
//
// The Go module proxy has an older version of envoyproxy/ratelimit than its newest source. What only that answers so is in the folder
// newest, with its answers in newest.txt. With -newest the program that -ratelimit names is asked for those too; with -record they are written down.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/bench/internal/target"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server"
)

// folder has the files of this program.
const folder = "cmd/compareratelimit"

type options struct {
	ratelimit, client, redis string
	newest, record           bool
}

func main() {
	var o options
	flag.StringVar(&o.ratelimit, "ratelimit", "bin/ratelimit", "`program` of the service")
	flag.StringVar(&o.client, "client", "bin/ratelimit-client", "`program` of its client")
	flag.StringVar(&o.redis, "redis", "redis-server", "`program` of Redis")
	flag.BoolVar(&o.newest, "newest", false, "the service is built from the newest source: ask it for all")
	flag.BoolVar(&o.record, "record", false, "with -newest: write its answers into newest.txt")
	flag.Parse()
	o.ratelimit, _ = filepath.Abs(o.ratelimit) // it runs in a folder of its own
	if err := run(context.Background(), os.Stdout, &o); err != nil {
		fmt.Fprintln(os.Stderr, "compareratelimit:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, w io.Writer, o *options) error {
	dir, err := os.MkdirTemp("", "compareratelimit")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := checkRows(); err != nil {
		return err
	}
	awaitQuietDay(w)
	total, wrong := 0, 0
	for _, together := range []bool{false, true} {
		asked, differ, err := compare(ctx, w, o, filepath.Join(dir, fmt.Sprint("together-", together)), together)
		if err != nil {
			return err
		}
		total, wrong = total+asked, wrong+differ
	}
	fmt.Fprintf(w, "%d requests, %d answers differ that should not\n", total, wrong)
	if wrong > 0 {
		return errors.New("the answers are not those that docs/ratelimit.md promises")
	}
	return nil
}

// awaitQuietDay waits if a day is about to begin: the original would then forget what it has counted.
func awaitQuietDay(w io.Writer) {
	const day = 24 * time.Hour
	if left := time.Until(time.Now().Truncate(day).Add(day)); left < 2*time.Minute {
		fmt.Fprintln(w, "waiting for the next day, as the original begins anew then")
		time.Sleep(left + time.Second)
	}
}

// compare starts both services and asks them. together says that a refused request shall count on no rule, and that a domain may be in two
// files. It returns how many requests there were, and how many answers differ that should not.
func compare(ctx context.Context, w io.Writer, o *options, dir string, together bool) (asked, differ int, err error) {
	ours, err := startSluice(together)
	if err != nil {
		return 0, 0, err
	}
	defer shutdown(ours)
	files, err := configOf(dir, together, o.newest)
	if err != nil {
		return 0, 0, err
	}
	theirs, err := target.Start(ctx, target.Config{Kind: "ratelimit", Dir: dir, Tools: target.Tools{Ratelimit: o.ratelimit, Redis: o.redis}, RatelimitFiles: files, Env: []string{
		"LIMIT_RESPONSE_HEADERS_ENABLED=true", "RESPONSE_DYNAMIC_METADATA=true", fmt.Sprint("STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT=", together),
		fmt.Sprint("MERGE_DOMAIN_CONFIG=", together),
	}})
	if err != nil {
		return 0, 0, err
	}
	defer theirs.Close()
	c, err := connect(theirs.Addrs[0], ours.Addr())
	if err != nil {
		return 0, 0, err
	}
	defer c.close()
	if together {
		for _, g := range togetherGroups() {
			differ += c.play(ctx, w, &g, nil)
			asked += len(g.requests)
		}
		return asked, differ, nil
	}
	for _, g := range groups() {
		differ += c.play(ctx, w, &g, nil)
		asked += len(g.requests)
	}
	known, err := readAnswers(o)
	if err != nil {
		return 0, 0, err
	}
	for _, g := range newestGroups() {
		differ += c.play(ctx, w, &g, known)
		asked += len(g.requests)
	}
	if o.record {
		if err := known.write(); err != nil {
			return 0, 0, err
		}
	}
	wrong, err := compareClient(w, o.client, theirs.Addrs[0], ours.Addr())
	return asked + clientRequests, differ + wrong, err
}

// configOf makes a folder with the files for a service, and returns its path. merged says that a domain may be in two of them, newest that the
// service takes what only the newest source does.
func configOf(dir string, merged, newest bool) (string, error) {
	to := filepath.Join(dir, "files")
	if err := os.MkdirAll(to, 0o700); err != nil {
		return "", err
	}
	from := []string{"config"}
	if merged {
		from = append(from, "merged")
	}
	if newest {
		from = append(from, "newest")
	}
	for _, f := range from {
		if err := os.CopyFS(to, os.DirFS(filepath.Join(folder, f))); err != nil {
			return "", err
		}
	}
	return to, nil
}

// startSluice starts a node by all files.
func startSluice(together bool) (*server.Node, error) {
	dir, err := os.MkdirTemp("", "sluice")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	files, err := configOf(dir, together, true)
	if err != nil {
		return nil, err
	}
	p, err := policy.Parse(fmt.Appendf(nil, `
tiers: {free: {windows: [{limit: 10}]}}
envoy:
  charges: [{domain: llm, rule: user.tokens}]
  together: %t
  merge_domains: %t
  headers: {limit: RateLimit-Limit, remaining: RateLimit-Remaining, reset: RateLimit-Reset}
`, together, together))
	if err != nil {
		return nil, err
	}
	return server.Start(server.Config{Policy: p, MaxKeys: 10_000, EnvoyRateLimit: true, EnvoyConfig: files, Log: slog.New(slog.DiscardHandler)})
}

func shutdown(n *server.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_ = n.Shutdown(ctx)
}

// clients are those of both services.
type clients struct {
	theirs, ours ratelimitv3.RateLimitServiceClient
	conns        []*grpc.ClientConn
}

func connect(theirs, ours string) (c clients, err error) {
	for _, at := range []string{theirs, ours} {
		conn, err := grpc.NewClient(at, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return c, err
		}
		c.conns = append(c.conns, conn)
	}
	c.theirs, c.ours = ratelimitv3.NewRateLimitServiceClient(c.conns[0]), ratelimitv3.NewRateLimitServiceClient(c.conns[1])
	return c, nil
}

func (c *clients) close() {
	for _, conn := range c.conns {
		_ = conn.Close()
	}
}

// play asks both services for a group, writes what differs to w, and returns how many answers differ that should not, or are the same though
// they should differ. If known has answers, it stands for the original.
func (c *clients) play(ctx context.Context, w io.Writer, g *group, known *answers) (wrong int) {
	differ := 0
	for i, r := range g.requests {
		req := proto.CloneOf(r.RateLimitRequest)
		req.Domain = g.domain
		theirs := known.next(askText(req), func() string { return text(c.theirs.ShouldRateLimit(ctx, req)) })
		resp, err := c.ours.ShouldRateLimit(ctx, req)
		ours, why := text(resp, err), wrongReset(resp)
		if resp.GetOverallCode() == ratelimitv3.RateLimitResponse_OVER_LIMIT && len(resp.GetStatuses()) > 1 {
			ours, theirs = limitHeader.ReplaceAllString(ours, ""), limitHeader.ReplaceAllString(theirs, "")
		}
		if ours != theirs {
			differ++
		}
		switch {
		case why != "":
		case r.differs == "" && ours != theirs:
			why = "the answers differ"
		case r.differs != "" && ours == theirs:
			why = "the answers are the same, though docs/ratelimit.md names " + r.differs
		case !strings.HasPrefix(ours, r.sluice):
			why = "Sluice must answer " + r.sluice
		default:
			continue
		}
		wrong++
		fmt.Fprintf(w, "%s, request %d: %s: %s\n  ratelimit: %s\n  sluice:    %s\n", g.name, i+1, askText(req), why, theirs, ours)
	}
	fmt.Fprintf(w, "%-32s %3d requests, %d differ\n", g.name, len(g.requests), differ)
	return wrong
}

// limitHeader differs by intent if a request with several descriptors is refused: see severalRow.
var limitHeader = regexp.MustCompile(`; RateLimit-Limit: \d+`)

// clientRequests is how often the original's own client is used.
const clientRequests = 4

// untold is what differs by intent, or at random, in what that client prints.
var untold = regexp.MustCompile(`duration_until_reset:\{[^}]*\}|value:"\d+"|dynamic_metadata:.*| `)

// compareClient has the original's own client ask both services.
func compareClient(w io.Writer, program, theirs, ours string) (wrong int, err error) {
	for i := range clientRequests {
		var answers [2]string
		for j, at := range []string{theirs, ours} {
			out, err := exec.Command(program, "-dial_string", at, "-domain", "shop", "-descriptors", "path=/cart/client").CombinedOutput()
			if err != nil {
				return 0, fmt.Errorf("%s: %w: %s", program, err, out)
			}
			_, answer, _ := bytes.Cut(out, []byte("response:"))
			answers[j] = untold.ReplaceAllString(strings.TrimSpace(string(answer)), "")
		}
		if answers[0] != answers[1] {
			wrong++
			fmt.Fprintf(w, "its own client, request %d\n  ratelimit: %s\n  sluice:    %s\n", i+1, answers[0], answers[1])
		}
	}
	fmt.Fprintf(w, "%-32s %3d requests, %d differ\n", "its own client", clientRequests, wrong)
	return wrong, nil
}
