package httplimit_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// sharedCases are the cases that the clients of all languages must pass.
type sharedCases struct {
	Now       float64
	Decisions []struct {
		Name            string
		Decision, Grant json.RawMessage
		sharedResponse
	}
	Several []struct {
		Name string
		sharedCall
	}
	Outages []struct {
		Name  string
		Steps []sharedCall
	}
	Errors []struct {
		GRPC         codes.Code
		Open, Closed sharedResponse
	}
	Caching []struct {
		Name string
		Keys []string
		Sent [][2]string
		sharedResponse
	}
	Keys []struct {
		Name, Key string
		Headers   map[string]string
		Prefixes  []string
	}
}

// A sharedCall is a request for one or more keys, the node's response to it, and the API's.
type sharedCall struct {
	AfterMs  int `json:"after_ms"`
	Keys     int
	Cost     uint32 // 0 stands for 1
	Meters   map[string]uint32
	Run      bool
	Response json.RawMessage // nil in an outage
	sharedResponse
}

// A sharedResponse is what an API answers. Status 0: the request passes.
type sharedResponse struct {
	Status  int
	Headers map[string]*string // nil: absent
	Body    any
}

func readSharedCases(t *testing.T) *sharedCases {
	t.Helper()
	text, err := os.ReadFile("../../clients/cases.json")
	if err != nil {
		t.Fatal(err)
	}
	cases := new(sharedCases)
	if err := json.Unmarshal(text, cases); err != nil {
		t.Fatal(err)
	}
	return cases
}

func TestSharedDecisions(t *testing.T) {
	cases := readSharedCases(t)
	for _, c := range cases.Decisions {
		t.Run(c.Name, func(t *testing.T) {
			answerOfNode(t, cases.Now, client.FailClosed, &c.sharedResponse, func(f *fakelimiter.Limiter) string {
				if c.Grant != nil {
					grant := new(sluicev1.AcquireResponse)
					unmarshal(t, c.Grant, grant)
					f.Grant = func(*sluicev1.AcquireRequest, int) *sluicev1.AcquireResponse { return grant }
					return http.MethodPost
				}
				decision := new(sluicev1.Decision)
				unmarshal(t, c.Decision, decision)
				f.Decide = func(*sluicev1.CheckRequest) *sluicev1.Decision { return decision }
				return http.MethodGet
			})
		})
	}
}

func TestSharedSeveralKeys(t *testing.T) {
	cases := readSharedCases(t)
	for _, c := range cases.Several {
		t.Run(c.Name, func(t *testing.T) { playCalls(t, cases.Now, c.sharedCall) })
	}
}

func TestSharedOutages(t *testing.T) {
	cases := readSharedCases(t)
	for _, c := range cases.Outages {
		t.Run(c.Name, func(t *testing.T) { playCalls(t, cases.Now, c.Steps...) })
	}
}

// playCalls sends the requests through one client that fails open, starting at now in Unix seconds.
func playCalls(t *testing.T, now float64, calls ...sharedCall) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.UnixMilli(int64(now * 1000))))
		var current atomic.Pointer[sharedCall]
		current.Store(&calls[0])
		limiter, err := client.New(fakelimiter.Target, client.WithPolicy(client.FailOpen),
			client.WithDialOptions(append(scriptedNode(&current), fakelimiter.Start(t).DialOption())...))
		if err != nil {
			t.Fatal(err)
		}
		defer limiter.Close()
		for i := range calls {
			c := &calls[i]
			time.Sleep(time.Duration(c.AfterMs) * time.Millisecond)
			current.Store(c)
			c.compare(t, serve(limited(t, limiter, c.config(), nil), request(http.MethodGet)))
			if t.Failed() {
				t.Fatalf("at step %d", i)
			}
		}
	})
}

// scriptedNode returns the options with which a client's calls get the current response. Streams are
// rejected, so that the client makes unary calls.
func scriptedNode(current *atomic.Pointer[sharedCall]) []grpc.DialOption {
	unary := func(_ context.Context, _ string, _, reply any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
		response := current.Load().Response
		if response == nil {
			return status.Error(codes.Unavailable, "the node is down")
		}
		return protojson.Unmarshal(response, reply.(proto.Message))
	}
	stream := func(context.Context, *grpc.StreamDesc, *grpc.ClientConn, string, grpc.Streamer, ...grpc.CallOption) (grpc.ClientStream, error) {
		return nil, status.Error(codes.Unimplemented, "no streams")
	}
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(unary), grpc.WithChainStreamInterceptor(stream)}
}

func (c *sharedCall) config() httplimit.Config {
	cfg := config()
	cfg.Run = func(*http.Request) bool { return c.Run }
	cfg.Cost = func(*http.Request) uint32 { return max(c.Cost, 1) }
	cfg.Meters = func(*http.Request) client.Meters { return client.MetersOf(c.Meters) }
	cfg.Also = func(*http.Request) (also []client.CheckRequest) {
		for i := 1; i < c.Keys; i++ {
			also = append(also, client.CheckRequest{Key: "other-" + strconv.Itoa(i)})
		}
		return also
	}
	return cfg
}

func TestSharedErrors(t *testing.T) {
	cases := readSharedCases(t)
	for _, c := range cases.Errors {
		for policy, want := range map[client.Policy]*sharedResponse{client.FailOpen: &c.Open, client.FailClosed: &c.Closed} {
			t.Run(c.GRPC.String()+" "+policy.String(), func(t *testing.T) {
				answerOfNode(t, cases.Now, policy, want, func(f *fakelimiter.Limiter) string {
					f.Before("Check", fakelimiter.Fail(c.GRPC))
					return http.MethodGet
				})
			})
		}
	}
}

func TestSharedKeys(t *testing.T) {
	for _, c := range readSharedCases(t).Keys {
		h := http.Header{}
		for name, value := range c.Headers {
			h.Set(name, value)
		}
		if got := contract.KeyOf(h, c.Prefixes...); got != c.Key {
			t.Errorf("%s: the key is %q, want %q", c.Name, got, c.Key)
		}
	}
}

// answerOfNode compares the response of a limited API at now, in Unix seconds, with want. prepare sets what the node
// answers, and returns the method of the request.
func answerOfNode(t *testing.T, now float64, policy client.Policy, want *sharedResponse, prepare func(*fakelimiter.Limiter) string) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.UnixMilli(int64(now * 1000)))) // before anything has a timer
		f := fakelimiter.Start(t)
		method := prepare(f)
		limiter, err := client.New(fakelimiter.Target, client.WithDialOptions(f.DialOption()), client.WithPolicy(policy))
		if err != nil {
			t.Fatal(err)
		}
		defer limiter.Close()
		want.compare(t, serve(limited(t, limiter, config(), nil), request(method)))
	})
}

func (want *sharedResponse) compare(t *testing.T, w *httptest.ResponseRecorder) {
	t.Helper()
	code := want.Status
	if code == 0 {
		code = http.StatusNoContent
	}
	if w.Code != code {
		t.Errorf("answered %d %s, want %d", w.Code, w.Body, code)
	}
	for name, value := range want.Headers {
		if got := w.Header().Values(name); !isShared(got, value) {
			t.Errorf("%s is %q", name, got)
		}
	}
	if want.Body != nil {
		var body any
		if err := json.Unmarshal(w.Body.Bytes(), &body); err != nil || !reflect.DeepEqual(body, want.Body) {
			t.Errorf("the body is %s, want %v", w.Body, want.Body)
		}
	}
}

// isShared reports whether a header has the value of a case: nil for none, or 30..60 for a number in that range.
func isShared(got []string, want *string) bool {
	if want == nil || len(got) != 1 {
		return want == nil && len(got) == 0
	}
	low, high, isRange := strings.Cut(*want, "..")
	if !isRange {
		return got[0] == *want
	}
	least, _ := strconv.Atoi(low)
	most, _ := strconv.Atoi(high)
	n, err := strconv.Atoi(got[0])
	return err == nil && least <= n && n <= most
}

func unmarshal(t *testing.T, text json.RawMessage, m proto.Message) {
	t.Helper()
	if err := protojson.Unmarshal(text, m); err != nil {
		t.Fatal(err)
	}
}
