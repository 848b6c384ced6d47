package gateway_test

import (
	"testing"
	"testing/synctest"
)

func modelMeterFiles(t *testing.T) setup {
	s := files(t, `
tiers:
  t:
    windows: [{limit: 100, per: 1h}]
    meters:
      credits: [{limit: 100000, per: 1h}]
      plain: [{limit: 10000, per: 1h}]
      big-requests: [{limit: 2, per: 1h}]
      big-tokens: [{limit: 500, per: 1h}]
      free-requests: [{limit: 1, per: 1h}]
`, `
charge: {meters: [big-requests], statuses: [2xx]}
models:
  big: {input: 2, output: 3, meters: {requests: big-requests, tokens: big-tokens}}
  small: {input: 1, output: 1}
  free: {input: 0, output: 0, meters: {requests: free-requests}}
routes: [{pattern: /, api: openai, usage: credits, plain_usage: plain}]`)
	s.upstream = replying(200, `{"usage": {"prompt_tokens": 10, "completion_tokens": 30}}`)
	return s
}

func TestModelCountsInItsOwnMetersToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, modelMeterFiles(t))
		h := r.post(t, chatPath, free, chatWith("big")).header
		if h.Get("X-Ratelimit-Limit-Tokens") != "500" || h.Get("X-Ratelimit-Remaining-Requests") != "1" {
			t.Errorf("OpenAI's headers are not those of the model: %v", h)
		}
		r.post(t, chatPath, free, chatWith("big"))
		r.post(t, chatPath, free, chatWith("big")).wantAPIError(t, 429, "requests")
		r.post(t, chatPath, free, chatWith("small"))
		r.post(t, chatPath, free, chatWith("free"))
		r.post(t, chatPath, free, chatWith("free")).wantAPIError(t, 429, "requests")
		for meter, want := range map[string]uint32{"requests": 4, "credits": 260, "plain": 160, "big-requests": 2, "big-tokens": 80} {
			r.wantUsed(t, free, meter, want)
		}
	})
}

func TestFailedCallOfAModelGivesItsMetersBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := modelMeterFiles(t)
		s.upstream = replying(500, `{}`)
		r := newRig(t, s)
		r.post(t, chatPath, free, chatWith("big"))
		for meter, want := range map[string]uint32{"requests": 1, "credits": 0, "big-requests": 0, "big-tokens": 0} {
			r.wantUsed(t, free, meter, want)
		}
	})
}
