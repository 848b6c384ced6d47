package modelapi

import (
	"fmt"
	"io"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestParseWeight(t *testing.T) {
	for text, want := range map[string]string{
		"0": "0", "10": "10", "0.1": "0.1", ".5": "0.5", "2.50": "2.5", "100.0": "100", "0.000000001": "0.000000001",
		"0.1000000000000": "0.1", "1000000000": "1000000000",
	} {
		if w, err := ParseWeight(text); err != nil || w.String() != want {
			t.Errorf("%q gives %v, %v; want %s", text, w, err, want)
		}
	}
	for _, text := range []string{"", ".", "1.", "-1", "1e3", "0x10", "010", "1,5", "1_000", ".inf", "0.0000000001", "1000000000.1", "99999999999999999999"} {
		if w, err := ParseWeight(text); err == nil {
			t.Errorf("%q gives %v, want an error", text, w)
		}
	}
}

func TestUnitsAreExact(t *testing.T) {
	const tenth = UnitWeight / 10
	if got := (Price{Input: tenth}).Units(Usage{Input: 30}, Extras{}); got != 3 {
		t.Errorf("30 tokens at 0.1 are %d units", got)
	}
	if got := (Price{Input: tenth, CachedInput: tenth, CacheWrite: tenth, Output: tenth}).Units(Usage{1, 1, 1, 1}, Extras{}); got != 1 {
		t.Errorf("four kinds at 0.1 are %d units, want one rounding", got)
	}
	random := rand.New(rand.NewPCG(1, 2))
	ofAnySize := func(most uint64) uint64 { return min(random.Uint64()>>random.UintN(65), most) }
	saturated := 0
	const rounds = 10_000
	for range rounds {
		var weights [4]Weight
		var tokens [4]uint32
		sum := new(big.Rat)
		for i := range weights {
			text := fmt.Sprintf("%d.%09d", ofAnySize(1<<62)>>34, ofAnySize(999_999_999))
			weights[i], _ = ParseWeight(text)
			tokens[i] = uint32(min(ofAnySize(1<<62)>>random.UintN(64), MaxTokens))
			exact, _ := new(big.Rat).SetString(text)
			sum.Add(sum, exact.Mul(exact, big.NewRat(int64(tokens[i]), 1)))
		}
		want, rest := new(big.Int).QuoRem(sum.Num(), sum.Denom(), new(big.Int))
		if want.Add(want, big.NewInt(int64(rest.Sign()))); want.Cmp(big.NewInt(MaxTokens)) > 0 {
			want.SetInt64(MaxTokens)
			saturated++
		}
		price := Price{Input: weights[0], CachedInput: weights[1], CacheWrite: weights[2], Output: weights[3]}
		usage := Usage{tokens[0], tokens[1], tokens[2], tokens[3]}
		if got := price.Units(usage, Extras{}); int64(got) != want.Int64() {
			t.Fatalf("%+v at %+v is %d units, want %v", usage, price, got, want)
		}
	}
	if saturated < rounds/10 || saturated > rounds*9/10 {
		t.Errorf("%d of %d costs saturate, so one side is hardly tested", saturated, rounds)
	}
}

func TestWeightedNeed(t *testing.T) {
	r := Request{Prompt: 15, KnownPrompt: 5, Answers: 2, AnswerLength: 100}
	for _, test := range []struct {
		price     Price
		maxAnswer uint32
		want      Need
	}{
		{PlainPrice(), 0, r.Need(0)},
		{Price{Input: 10 * UnitWeight, Output: 40 * UnitWeight}, 0, Need{50, 8100}},
		{Price{Input: 10 * UnitWeight, Output: 40 * UnitWeight}, 10, Need{50, 900}},
		{Price{Input: UnitWeight / 10, Output: UnitWeight / 400}, 0, Need{1, 1}}, // 1.5 + 0.5
		{Price{Input: UnitWeight, Output: MaxWeight}, 0, Need{5, MaxTokens - 5}},
		{Price{Input: MaxWeight, Output: MaxWeight}, 0, Need{MaxTokens, 0}},
	} {
		if got := test.price.Need(r, test.maxAnswer); got != test.want {
			t.Errorf("%+v with a cap of %d needs %+v, want %+v", test.price, test.maxAnswer, got, test.want)
		}
	}
}

func TestTokensByKind(t *testing.T) {
	events := func(all ...string) string { return "data: " + strings.Join(all, "\n\ndata: ") + "\n\n" }
	const choice = `{"choices":[{"index":%d,"finish_reason":"stop"}],"timings":{"cache_n":%d,"prompt_n":%d,"predicted_n":2}}`
	chat := Request{Prompt: 10, Answers: 1, PerPrompt: 1}
	for name, test := range map[string]struct {
		request Request
		body    string
		want    Usage
		guessed bool
	}{
		"OpenAI chat": {chat, `{"usage":{"prompt_tokens":100,"completion_tokens":20,"total_tokens":120,
			"prompt_tokens_details":{"cached_tokens":70},"completion_tokens_details":{"reasoning_tokens":15}}}`, Usage{30, 70, 0, 20}, false},
		"OpenAI responses": {chat, events(`{"type":"response.completed","response":{"usage":{"input_tokens":100,` +
			`"input_tokens_details":{"cached_tokens":70,"cache_write_tokens":5},"output_tokens":20,"total_tokens":120}}}`), Usage{25, 70, 5, 20}, false},
		"reasoning only in the total": {chat, `{"usage":{"prompt_tokens":100,"completion_tokens":20,"total_tokens":150}}`, Usage{100, 0, 0, 50}, false},
		"DeepSeek":                    {chat, `{"usage":{"prompt_tokens":100,"prompt_cache_hit_tokens":70,"completion_tokens":20}}`, Usage{30, 70, 0, 20}, false},
		"more cached than the prompt": {chat, `{"usage":{"prompt_tokens":10,"completion_tokens":2,"prompt_tokens_details":{"cached_tokens":70}}}`, Usage{0, 10, 0, 2}, false},
		"Anthropic": {chat, events(
			`{"type":"message_start","message":{"usage":{"input_tokens":100,"cache_read_input_tokens":70,"cache_creation_input_tokens":5,"output_tokens":1}}}`,
			`{"type":"message_delta","usage":{"output_tokens":20}}`), Usage{100, 70, 5, 20}, false},
		"both formats from a proxy": {chat, `{"usage":{"prompt_tokens":100,"completion_tokens":20,"total_tokens":120,
			"prompt_tokens_details":{"cached_tokens":70},"cache_read_input_tokens":70,"cache_creation_input_tokens":5}}`, Usage{25, 70, 5, 20}, false},
		"iterations": {chat, `{"usage":{"input_tokens":10,"output_tokens":20,"iterations":[{"type":"message","input_tokens":10,"output_tokens":20},
			{"type":"compaction","input_tokens":100,"output_tokens":500,"cache_read_input_tokens":1000}]}}`, Usage{110, 1000, 0, 520}, false},
		"only a compaction": {chat, `{"usage":{"input_tokens":10,"output_tokens":20,"iterations":[{"type":"compaction","input_tokens":100,"output_tokens":500}]}}`,
			Usage{110, 0, 0, 520}, false},
		"timings":               {chat, events(fmt.Sprintf(choice, 0, 30, 1)), Usage{1, 30, 0, 2}, false},
		"timings next to usage": {chat, `{"usage":{"prompt_tokens":31,"completion_tokens":2},"timings":{"cache_n":30,"prompt_n":1}}`, Usage{1, 30, 0, 2}, false},
		"choices that share a prompt": {Request{Answers: 2, PerPrompt: 2},
			events(fmt.Sprintf(choice, 0, 0, 40), fmt.Sprintf(choice, 1, 40, 0)), Usage{20, 20, 0, 4}, false},
		"two calls": {chat, `[{"usage":{"prompt_tokens":9,"completion_tokens":1,"cached_tokens":4}},{"usage":{"prompt_tokens":20,"completion_tokens":2}}]`,
			Usage{25, 4, 0, 3}, false},
		"images": {chat, `{"usage":{"input_tokens":10,"output_tokens":2},"tool_usage":{"image_gen":{"input_tokens":5,"output_tokens":900}}}`,
			Usage{15, 0, 0, 902}, false},
		"a stream without usage":     {chat, events(`{"choices":[{"delta":{"content":"12345678"}}]}`), Usage{10, 0, 0, 2}, false},
		"a total for embeddings":     {Request{Prompt: 10}, `{"usage":{"total_tokens":42}}`, Usage{42, 0, 0, 0}, false},
		"a total and the output":     {chat, `{"usage":{"total_tokens":42,"completion_tokens":2}}`, Usage{40, 0, 0, 2}, false},
		"a total for chat":           {chat, `{"usage":{"total_tokens":42}}`, Usage{10, 0, 0, 32}, true},
		"a total below the estimate": {chat, `{"usage":{"total_tokens":4}}`, Usage{4, 0, 0, 0}, true},
	} {
		res, a := readAnswer(strings.NewReader(test.body), test.request, strings.HasPrefix(test.body, "data:"), false)
		io.Copy(io.Discard, res.Body)
		if got, _, guessed := a.UsedByKind(); got != test.want || guessed != test.guessed {
			t.Errorf("%s: %+v, guessed %t; want %+v, %t", name, got, guessed, test.want, test.guessed)
		}
	}
}
