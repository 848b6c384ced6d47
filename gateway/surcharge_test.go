package gateway_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
)

// surchargeRig has the model m, which has prices for surcharges, and the model plain, which has none.
func surchargeRig(t *testing.T, upstream http.HandlerFunc) *rig {
	t.Helper()
	s := files(t, `tiers: {t: {meters: {credits: [{limit: 1000000, per: 1h}], tokens: [{limit: 1000000, per: 1h}]}}}`, `
models:
  plain: {input: 1, output: 10}
  m:
    {input: 1, cache_write: 2, output: 10, service_tier: {priority: 2, flex: 0.5}, speed: {fast: 6}, inference_geo: {us: 1.1},
     cache_write_1h: 5, tools: {web_search: 1000, code_execution: 300, image_generation: 700}}
routes: [{pattern: /, api: openai, usage: credits, plain_usage: tokens}]`)
	s.upstream = upstream
	return newRig(t, s)
}

func withFields(body, fields string) string { return "{" + fields + "," + body[1:] }

const (
	cacheFor1h = `"system":[{"type":"text","text":"","cache_control":{"type":"ephemeral","ttl":"1h"}}]`
	searchTool = `"tools":[{"type":"function"},{"type":"web_search_20250305"}]`
)

func TestSurchargesWithoutAPriceAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := surchargeRig(t, func(http.ResponseWriter, *http.Request) { t.Error("the upstream got the request") })
		for fields, want := range map[string]string{
			`"service_tier":"priority"`:                       `service_tier \"priority\"`,
			`"Service_Tier":"priority"`:                       "service_tier",
			`"service_tier":"` + free + `"`:                   "service_tier",
			`"serviceTier":{"type":"priority"}`:               "not a string",
			`"service_tier":"priority","service_tier":"auto"`: "more than once",
			`"extra_body":{"service_tier":"priority"}`:        "service_tier",
			`"speed":"fast"`:                                  "speed",
			`"inference_geo":"us"`:                            "inference_geo",
			`"web_search_options":{}`:                         "tool web_search",
			`"tools":[{"type":"file_search"}]`:                "tool file_search",
			`"tools":[{"type":"image_generation"}]`:           "tool image_generation",
			`"cache_control":{"ttl":"1h"}`:                    "cache_control",
			searchTool:                                        "tool web_search",
			cacheFor1h:                                        "cache_control",
		} {
			res := r.post(t, chatPath, free, withFields(chatWith("plain"), fields))
			if body := string(res.body); res.status != http.StatusBadRequest || !strings.Contains(body, want) || strings.Contains(body, free) {
				t.Errorf("%s: status %d, %s, want 400 with %q", fields, res.status, body, want)
			}
		}
		r.wantUnits(t, free, 0, 0)
	})
}

func TestOrdinaryRequestsHaveNoSurcharge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := surchargeRig(t, replying(200, `{"usage":{"input_tokens":1}}`))
		for i, fields := range []string{
			`"service_tier":"auto"`, `"service_tier":"flex"`, `"service_tier":null`, `"speed":"standard"`, `"speed":1.5`,
			`"web_search_options":null`, `"cache_control":{"ttl":"5m"}`, `"metadata":{"service_tier":"priority"}`,
			`"tools":[{"type":"function","name":"web_search"}]`, `"system":[{"input":{"cache_control":{"ttl":"1h"}}}]`,
		} {
			if res := r.post(t, chatPath, free, withFields(chatWith("plain"), fields)); res.status != http.StatusOK {
				t.Errorf("%s: status %d, %s", fields, res.status, res.body)
			}
			r.wantUnits(t, free, uint32(i+1), uint32(i+1))
		}
	})
}

func TestSurchargesAreCounted(t *testing.T) {
	const (
		counts = `"input_tokens":100,"output_tokens":10` // 200 credits
		usage  = `"usage":{` + counts + `}`
		search = `{"type":"web_search_call"}`
		result = `{"type":"content_block_start","content_block":{"type":"web_search_tool_result","content":[{"type":"web_search_result"}]}}`
	)
	events := func(all ...string) string { return "data: " + strings.Join(all, "\n\ndata: ") + "\n\n" }
	for name, c := range map[string]struct {
		fields, answer string
		credits        uint32
	}{
		"priority":                {`"service_tier":"priority"`, `{"service_tier":"priority",` + usage + `}`, 400},
		"an unreported tier":      {`"service_tier":"priority"`, `{` + usage + `}`, 400},
		"served as default":       {`"service_tier":"priority"`, `{"service_tier":"default",` + usage + `}`, 200},
		"a discount":              {`"service_tier":"flex"`, `{` + usage + `}`, 100},
		"two factors":             {`"speed":"fast","inference_geo":"us"`, `{` + usage + `}`, 1320},
		"served at normal speed":  {`"speed":"fast"`, `{"usage":{` + counts + `,"speed":"standard"}}`, 200},
		"a tool that isn't used":  {searchTool, `{` + usage + `}`, 200},
		"web_search_options":      {`"web_search_options":{}`, `{` + usage + `}`, 1200},
		"an error":                {`"web_search_options":{}`, `{"error":{"message":"no"}}`, 0},
		"searches in the usage":   {searchTool, `{"usage":{` + counts + `,"server_tool_use":{"web_search_requests":3}}}`, 3200},
		"searches in the output":  {searchTool + `,"speed":"fast"`, `{"output":[` + search + `,` + search + `],` + usage + `}`, 1200 + 2000},
		"a failed search":         {searchTool, `{"content":[{"type":"web_search_tool_result","content":{"type":"web_search_tool_result_error"}}],` + usage + `}`, 200},
		"code":                    {`"tools":[{"type":"code_execution_20250825"}]`, `{"content":[{"type":"bash_code_execution_tool_result"}],` + usage + `}`, 500},
		"an image":                {`"tools":[{"type":"image_generation"}]`, `{"output":[{"type":"image_generation_call"}],` + usage + `}`, 900},
		"a stream without totals": {searchTool, events(`{"type":"message_start","message":{`+usage+`}}`, result, result), 2200},
		"a stream with totals": {searchTool, events(`{"type":"response.output_item.added","item":`+search+`}`,
			`{"type":"response.output_item.done","item":`+search+`}`, `{"type":"response.completed","response":{"output":[`+search+`],`+usage+`}}`), 1200},
		"cache writes of both kinds": {cacheFor1h, `{"usage":{"input_tokens":70,"output_tokens":10,"cache_creation_input_tokens":30,` +
			`"cache_creation":{"ephemeral_5m_input_tokens":10,"ephemeral_1h_input_tokens":20}}}`, 170 + 10*2 + 20*5},
		"cache writes of no kind": {cacheFor1h, `{"usage":{"input_tokens":70,"output_tokens":10,"cache_creation_input_tokens":30}}`, 170 + 30*5},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := surchargeRig(t, replying(200, c.answer))
			r.post(t, chatPath, free, withFields(chat, c.fields))
			r.wantUnits(t, free, c.credits, min(c.credits, 1)*110)
		})
	}
}

func TestSurchargesAreReserved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := surchargeRig(t, replying(200, `{}`)) // without usage the reservation stays
		r.post(t, chatPath, free, withFields(chat, `"service_tier":"priority","web_search_options":{}`))
		r.wantUnits(t, free, 2*(10+100*10)+1000, 110)
	})
}

func TestTheAccessLogHasToolCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := surchargeRig(t, replying(200, `{"usage":{"input_tokens":1,"server_tool_use":{"web_search_requests":2}}}`))
		lines := r.logAccess(t)
		r.post(t, chatPath, free, withFields(chat, searchTool))
		if want := `"weighted_tokens":2001,"estimated":false,"tool_calls":{"web_search":2}`; !strings.Contains(lines()[0].text, want) {
			t.Errorf("the access log has %s, want %s", lines()[0].text, want)
		}
	})
}
