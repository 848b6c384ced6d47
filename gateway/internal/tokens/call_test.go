package tokens_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/internal/budget"
	"github.com/overten/sluice/gateway/internal/tokens"
	"github.com/overten/sluice/limiter"
)

const (
	chat        = `{"model":"m","messages":[{"role":"user","content":"hello"}]}`
	memoryLimit = 1 << 20
)

// readPrompt returns a call that has read body, and the budget of its prompt. denial is the result of
// checking its key.
func readPrompt(t *testing.T, body string, denial *client.Decision) (*tokens.Call, tokens.Reading, *budget.Budget) {
	t.Helper()
	memory := budget.New(func() {})
	memory.SetLimit(memoryLimit)
	accountant := tokens.NewAccountant(memory, tokens.Hooks{
		Warn:    func(message string, _ ...any) { t.Errorf("warning: %s", message) },
		Settled: func(string, string, uint32, bool) {},
	})
	call := accountant.NewCall(
		tokens.Route{Meter: "tokens", UploadTimeout: time.Minute},
		tokens.Caller{Key: "key", MemoryOwner: "key", Tiers: []*limiter.Tier{policy.Default().DefaultTier()}},
	)
	t.Cleanup(call.Close)
	conn := http.NewResponseController(httptest.NewRecorder())
	return call, call.ReadPrompt(post(body), conn, func() *client.Decision { return denial }), memory
}

func post(body string) *http.Request {
	return httptest.NewRequest(http.MethodPost, "/v1/chat/completions", strings.NewReader(body))
}

// A modelServer is a transport that reads the request's body, and responds with a fixed usage.
type modelServer struct{}

func (modelServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if _, err := io.ReadAll(r.Body); err != nil {
		return nil, err
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	w.WriteString(`{"usage":{"prompt_tokens":7,"completion_tokens":3}}`)
	return w.Result(), nil
}

func TestOnlyALargePromptIsDeniedEarly(t *testing.T) {
	denial := &client.Decision{Reason: client.RateLimited}
	if _, read, _ := readPrompt(t, chat, denial); read != (tokens.Reading{Buffered: true, Bytes: len(chat)}) {
		t.Errorf("a small prompt gives %+v", read)
	}
	_, read, memory := readPrompt(t, chat+strings.Repeat(" ", memoryLimit/2), denial)
	if read.Denial != denial || !errors.Is(read.Err, tokens.ErrDenied) || memory.Used() != 0 {
		t.Errorf("a large prompt gives %+v, and holds %d bytes", read, memory.Used())
	}
}

func TestPromptIsFreedBeforeTheResponseIsCounted(t *testing.T) {
	call, _, memory := readPrompt(t, chat, nil)
	if memory.Used() != int64(len(chat)) {
		t.Errorf("a prompt of %d bytes holds %d", len(chat), memory.Used())
	}
	res, err := call.Send(modelServer{}, post(""))
	if err != nil || memory.Used() != 0 {
		t.Fatalf("Send: %v, with %d bytes held", err, memory.Used())
	}
	call.Watch(res, nil)
	io.ReadAll(res.Body)
	call.Count(nil, tokens.Ending{})
	if r := call.Report(); r.Model != "m" || r.Estimated || r.Tokens == nil || *r.Tokens != (modelapi.Usage{Input: 7, Output: 3}) {
		t.Errorf("the report is %+v, with the tokens %+v", r, r.Tokens)
	}
}

func TestEvictedPromptFailsToSendAndCostsNothing(t *testing.T) {
	call, _, memory := readPrompt(t, chat, nil)
	for _, owner := range []string{"a", "b", "c", "d"} {
		memory.NewClaim(owner, func() {}).Resize(memoryLimit / 4)
	}
	if _, err := call.Send(modelServer{}, post("")); !errors.Is(err, tokens.ErrEvicted) || !call.Evicted() {
		t.Errorf("Send: %v, and Evicted is %v", err, call.Evicted())
	}
	call.Count(nil, tokens.Ending{})
	if r := call.Report(); r.Tokens != nil {
		t.Errorf("it costs %+v", r.Tokens)
	}
}
