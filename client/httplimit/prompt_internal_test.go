package httplimit

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestPromptsAreReadOnlyInPartWhileTheMemoryIsFull(t *testing.T) {
	var p promptReader
	p.unfinished.Store(maxUnfinished)
	for size, wantWhole := range map[int]bool{smallPrompt / 2: true, 100 * smallPrompt: false} {
		text := `{"prompt":"` + strings.Repeat("a", size) + `"}`
		body := strings.NewReader(text)
		r := httptest.NewRequest(http.MethodPost, "/v1/completions", body)
		model := p.read(r)
		held := len(text) - body.Len()
		if whole := model.KnownPrompt == model.Prompt; whole != wantWhole || held > 4*smallPrompt || p.unfinished.Load() != maxUnfinished {
			t.Errorf("%d bytes: %+v, after reading %d; %d are unfinished", size, model, held, p.unfinished.Load())
		}
		if got, err := io.ReadAll(r.Body); err != nil || string(got) != text {
			t.Errorf("%d bytes: the handler gets %d, %v", size, len(got), err)
		}
	}
}
