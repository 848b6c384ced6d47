package modelapi

import "slices"

// A usage collects what the JSON texts of an answer say about its tokens: a body, or the events of a stream.
type usage struct {
	// The last value of each field. Anthropic counts cached input apart, while OpenAI has it in its input.
	total, input, cacheWritten, cacheRead, output int64

	reported bool  // there was such a field
	counted  int64 // the sum at the end of the last event
	since    int64 // bytes of the answer that came after that sum had last changed
	ended    bool  // the last event of a stream has come
	event    event // the one under way

	// llama.cpp, whose answers have timings, reports the usage of one choice, however many the client gets.
	timings, severalChoices bool
	text                    int64 // bytes of all choices
}

// An event is what one JSON text has.
type event struct {
	usage, choices  bool
	text, reasoning int64 // bytes of the answer
	last            bool
}

var lastEvents = []string{"message_stop", "response.completed", "response.incomplete", "response.failed"}

// visit takes the next value of an answer's JSON from the scanner. It stores the numbers of a usage in u, and notes in u.event
// the bytes of generated text and whether the event is the last. The caller must call endEvent after each JSON text. visit
// does not keep v.
func (u *usage) visit(v *value) {
	name, depth := v.name(0), len(v.path)
	switch {
	case depth == 0:
		u.event.last = u.event.last || string(v.text) == "DONE" // to the scanner, [DONE] is a list
	case v.kind == object:
		u.event.usage = u.event.usage || depth == 1 && name == "usage"
		u.timings = u.timings || depth == 1 && name == "timings"
		u.event.choices = u.event.choices || v.path[0] == "choices"
	case v.name(1) == "usage" && (depth == 2 || depth == 3 && (v.path[0] == "response" || v.path[0] == "message")):
		if n, ok := v.count(); ok {
			u.set(name, n)
		}
	case depth == 2 && v.path[0] == "choices" && name == "index":
		n, _ := v.count()
		u.severalChoices = u.severalChoices || n > 0
	case v.kind != text:
	case depth == 1 && name == "type":
		u.event.last = slices.Contains(lastEvents, string(v.text))
	case v.path[0] != "choices" && v.path[0] != "delta", v.name(1) == "reasoning_details":
	case name == "reasoning" || name == "reasoning_content": // some servers send the same text in both
		u.event.reasoning = max(u.event.reasoning, v.size)
	case slices.Contains([]string{"content", "text", "refusal", "name", "arguments", "transcript", "thinking", "partial_json", "delta"}, name):
		u.event.text += v.size
	}
}

// set stores n tokens for the member of a usage that has the name field, such as prompt_tokens, and sets u.reported. n
// replaces the earlier value. Unknown names change nothing.
func (u *usage) set(field string, n int64) {
	switch field {
	case "total_tokens":
		u.total = n
	case "prompt_tokens", "input_tokens":
		u.input = n
	case "cache_creation_input_tokens":
		u.cacheWritten = n
	case "cache_read_input_tokens":
		u.cacheRead = n
	case "completion_tokens", "output_tokens":
		u.output = n
	default:
		return
	}
	u.reported = true
}

func (u *usage) prompt() int64 { return u.input + u.cacheWritten + u.cacheRead }

func (u *usage) sum() int64 {
	if u.total > 0 {
		return u.total
	}
	return u.prompt() + u.output
}

// endEvent ends the event under way, returns it, and begins an empty one. It adds the event's bytes to u.text and u.since, but
// sets u.since to 0 if the reported sum of tokens has changed. After the last event it sets u.ended.
func (u *usage) endEvent() event {
	e := u.event
	u.since += e.text + e.reasoning
	u.text += e.text + e.reasoning
	if sum := u.sum(); sum != u.counted {
		u.counted, u.since = sum, 0
	}
	u.event, u.ended = event{}, u.ended || e.last
	return e
}
