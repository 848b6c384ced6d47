package gateway_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/gateway"
)

// A pickyModel streams 42 tokens, of which 2 can be seen. It answers requests for which reject
// returns an error message with a 400.
type pickyModel struct {
	reject func(body string) string

	mu    sync.Mutex
	asked []bool // for each request, whether it had stream_options
}

func (m *pickyModel) serve(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	asks := bytes.Contains(body, []byte(`"stream_options":{"include_usage":true}`))
	m.mu.Lock()
	defer m.mu.Unlock()
	m.asked = append(m.asked, asks)
	switch message := m.reject(string(body)); {
	case message != "":
		replying(400, fmt.Sprintf(`{"error":{"message":%q}}`, message))(w, r)
	case asks:
		replying(200, textEvent+usageEvent+doneEvent)(w, r)
	default:
		replying(200, textEvent+doneEvent)(w, r)
	}
}

// expect sends a request, and checks its status and which of the model's requests had the field.
func (m *pickyModel) expect(t *testing.T, r *rig, key, body string, status int, asked ...bool) {
	t.Helper()
	res := r.post(t, chatPath, key, body)
	m.mu.Lock()
	defer m.mu.Unlock()
	if res.status != status || !slices.Equal(m.asked, asked) {
		t.Errorf("status %d, asked %v; want %d, %v", res.status, m.asked, status, asked)
	}
	m.asked = nil
}

func rejectingStreamOptions(message string) *pickyModel {
	return &pickyModel{reject: func(body string) string {
		if strings.Contains(body, "stream_options") {
			return message
		}
		return ""
	}}
}

func TestARejectionThatNamesStreamOptionsIsRememberedForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := rejectingStreamOptions("Unknown parameter: stream_options")
		r := modelRig(t, setup{upstream: m.serve})
		m.expect(t, r, free, chatStream, 200, true, false)
		m.expect(t, r, free, chatStream, 200, false)
		r.wantTokens(t, free, "", 24)
		m.expect(t, r, free, strings.Replace(chatStream, `"m"`, `"other"`, 1), 200, true, false)
		m.expect(t, r, unlisted, chatStream, 200, true, false)
		time.Sleep(gateway.StreamOptionsMemory)
		m.expect(t, r, free, chatStream, 200, true, false)
	})
}

func TestARejectionThatNamesNothingIsNotRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := rejectingStreamOptions("Bad request")
		r := modelRig(t, setup{upstream: m.serve})
		m.expect(t, r, free, chatStream, 200, true, false)
		m.expect(t, r, free, chatStream, 200, true, false)
	})
}

func TestAnErrorThatACustomerProvokesChangesNoCount(t *testing.T) {
	for _, url := range []string{"https://example.com/a.png", "https://example.com/stream_options.png"} {
		runInBubble(t, url, func(t *testing.T) {
			failing := false
			m := &pickyModel{reject: func(body string) string {
				if failing = !failing && strings.Contains(body, url); failing {
					return "Timeout while downloading " + url
				}
				return ""
			}}
			r := modelRig(t, setup{upstream: m.serve})
			image := `{"stream":true,"model":"m","max_tokens":1,"prompt":"` + url + `"}`
			m.expect(t, r, free, image, 200, true, false) // nothing is known about the model yet
			m.expect(t, r, unlisted, chatStream, 200, true)
			m.expect(t, r, free, image, 400, true)
			m.expect(t, r, free, image, 200, true)
			m.expect(t, r, unlisted, chatStream, 200, true)
			r.wantTokens(t, unlisted, "", 84)
		})
	}
}

func TestTheClientGetsTheTimingsOfAStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const finish, timings = `data: {"choices":[{"delta":{},"finish_reason":"stop"}]`, `,"timings":{"predicted_ms":9}}` + "\n\n"
		usage := `data: {"choices":[],"usage":{"total_tokens":42}` + timings
		r := modelRig(t, setup{upstream: replying(200, textEvent+finish+"}\n\n"+usage+doneEvent)})
		if res := r.post(t, chatPath, free, chatStream); string(res.body) != textEvent+finish+timings+doneEvent {
			t.Errorf("%q", res.body)
		}
		r.wantTokens(t, free, "", 42)
	})
}
