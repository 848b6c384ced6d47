package gateway_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/internal/testkit/shorttest"
)

func TestThePromptsOfAKeyHaveBoundedMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: replying(200, "{}")})
		r.gateway.AddPending(free, r.gateway.AddPending(free, 0)-len(chat))
		for _, res := range []result{r.post(t, chatPath, free, chat+" "), r.post(t, chatPath, free, "small", header{"Content-Encoding", "gzip"})} {
			if res.wantAPIError(t, 429, "requests"); res.number(t, "Retry-After") > 10 {
				t.Error(res.header)
			}
		}
		if own, other := r.post(t, chatPath, free, chat), r.post(t, chatPath, unlisted, chat+" "); own.status != 200 || other.status != 200 {
			t.Errorf("statuses %d and %d", own.status, other.status)
		}
		if left := r.gateway.AddPending(free, 0); left != len(chat) {
			t.Errorf("%d bytes are left, want %d", left, len(chat))
		}
	})
}

func TestAPromptCannotHide(t *testing.T) {
	shorttest.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			body   string
			header header
			tokens uint32
		}{
			{"{" + strings.Repeat(" ", modelapi.MaxRequest) + chatStream[1:], header{"Content-Type", "application/json"}, 502},
			{chatStream, header{"Content-Encoding", "unknown"}, 502},
			{`{"stream":true,"prompt":"` + strings.Repeat("a", 3200) + `"}`, header{"Content-Type", "multipart/form-data"}, 802},
		} {
			r := modelRig(t, setup{upstream: replying(200, textEvent+doneEvent)})
			r.post(t, chatPath, free, c.body, c.header)
			r.wantTokens(t, free, "", c.tokens)
		}
	})
}
