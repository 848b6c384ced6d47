package modelapi_test

import (
	"testing"

	"github.com/overten/sluice/client/admit/modelapi"
)

func TestErrorBodies(t *testing.T) {
	for api, want := range map[modelapi.API]string{
		modelapi.OpenAI:    `{"error":{"code":"rate_limit_exceeded","message":"Wait.","param":null,"type":"tokens"}}`,
		modelapi.Anthropic: `{"error":{"message":"Wait.","type":"rate_limit_error"},"type":"error"}`,
	} {
		if got := api.ErrorBody(429, "rate_limit_exceeded", "tokens", "Wait."); string(got) != want+"\n" || !modelapi.IsError(got) {
			t.Errorf("%s: %s", api, got)
		}
	}
}
