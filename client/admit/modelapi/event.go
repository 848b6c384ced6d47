package modelapi

import (
	"cmp"
	"slices"
	"strings"
)

// counts are the numbers of a "usage" object. 0 means that a number was not reported.
type counts struct {
	total, prompt, input, cacheWritten, cacheRead, output int64
}

func (c *counts) set(field string, n int64) {
	var place *int64
	switch field {
	case "total_tokens":
		place = &c.total
	case "prompt_tokens":
		place = &c.prompt
	case "input_tokens", "prompt_n":
		place = &c.input
	case "cache_creation_input_tokens":
		place = &c.cacheWritten
	case "cache_read_input_tokens", "cache_n":
		place = &c.cacheRead
	case "completion_tokens", "output_tokens", "predicted_n":
		place = &c.output
	default:
		return
	}
	*place = max(*place, n)
}

// update takes the numbers of a later report, but never a zero. The prompt's may shrink, because
// some servers begin with an estimate, or move tokens to the cache's share later.
func (c *counts) update(later counts) {
	if later.promptTokens() == c.promptTokens() { // it divides the same prompt in another way
		c.prompt, c.input, c.cacheWritten, c.cacheRead = 0, 0, 0, 0
	}
	c.total = cmp.Or(later.total, c.total)
	c.prompt = cmp.Or(later.prompt, c.prompt)
	c.input = cmp.Or(later.input, c.input)
	c.cacheWritten = cmp.Or(later.cacheWritten, c.cacheWritten)
	c.cacheRead = cmp.Or(later.cacheRead, c.cacheRead)
	c.output = max(later.output, c.output)
}

// promptTokens includes cached tokens. Anthropic reports those apart. OpenAI's prompt_tokens has
// them already, also where a proxy has put Anthropic's fields next to it.
func (c counts) promptTokens() int64 {
	if c.prompt > 0 && c.total > 0 {
		return c.prompt
	}
	return cmp.Or(c.prompt, c.input) + c.cacheWritten + c.cacheRead
}

// outputTokens includes reasoning, which some servers count only in the total.
func (c counts) outputTokens() int64 { return max(c.output, c.total-c.promptTokens()) }

func (c counts) cache() cacheShare { return cacheShare{c.cacheRead, c.cacheWritten} }

func (c counts) byKind() Usage { return usageOf(c.promptTokens(), c.outputTokens(), c.cache()) }

// iterations are the model calls that Anthropic lists in usage.iterations.
type iterations struct {
	tokens Usage
	// hasMessage says that the list has more than compactions, so it includes the usage's own numbers.
	hasMessage bool
}

// An event is what one JSON object of a response says: an event of a stream, or a whole answer.
type event struct {
	id, kind string // kind is its member "type"
	failed   bool   // it is an error
	done     bool   // it is OpenAI's [DONE]

	hasUsage, hasTimings bool
	usage, timings       counts     // llama.cpp has timings even where it has no usage
	details              cacheShare // of the usage's prompt, in OpenAI's formats
	iterations           iterations
	images               counts // of images, which OpenAI reports apart from the usage
	extras               extrasReport

	isChunk          bool  // it has the member "choices", even if that is empty
	callsTool        bool  // a choice ends with a tool call
	choices          int64 // the highest index of its choices plus 1; 0: it has none
	finished, cutOff int64 // choices that end here, and those of them that reached the maximum length
	text, reasoning  int64 // bytes of output

	iteration    counts // the element of usage.iterations that is being read
	isCompaction bool   // the same
}

// visit notes the next token of the event.
func (e *event) visit(t *token) {
	e.extras.visit(t)
	switch {
	case len(t.path) == 0:
		e.done = e.done || string(t.text) == "DONE" // to the scanner, [DONE] is an array
	case t.kind == memberName:
	case len(t.path) == 1:
		e.visitTop(t)
	case t.path[0] == "timings":
		e.timings.set(t.name(0), t.tokens())
	case isImageUsage(t.path):
		e.images.set(t.name(0), t.tokens())
	case t.path[0] == "usage":
		e.visitUsage(t, t.path[1:])
	case t.path[1] == "usage" && slices.Contains([]string{"response", "message", "choices", "x_groq"}, t.path[0]):
		e.visitUsage(t, t.path[2:])
	case t.kind == text || t.kind == literal:
		e.visitNested(t)
	}
}

// isImageUsage reports whether path is that of a member of svg_usage or tool_usage.image_gen.
func isImageUsage(path []string) bool {
	if path[0] == "response" {
		path = path[1:]
	}
	return len(path) == 2 && path[0] == "svg_usage" || len(path) == 3 && path[0] == "tool_usage" && path[1] == "image_gen"
}

func (e *event) visitTop(t *token) {
	switch t.path[0] {
	case "id":
		e.setID(t)
	case "type":
		e.kind = string(t.text)
	case "object":
		e.failed = e.failed || string(t.text) == "error"
	case "error":
		e.failed = e.failed || t.kind == objectStart || t.kind == text && t.size > 0
	case "usage":
		e.hasUsage = e.hasUsage || t.kind == objectStart
	case "timings":
		e.hasTimings = e.hasTimings || t.kind == objectStart
	case "choices":
		e.isChunk = e.isChunk || t.kind == arrayStart
		if t.kind == objectStart {
			e.choices = max(e.choices, 1)
		}
	default:
		e.visitOutput(t)
	}
}

func (e *event) setID(t *token) {
	if t.kind == text {
		e.id = max(e.id, string(t.text)) // the same in any order, should the event have two
	}
}

// visitUsage notes a token at path within a usage.
func (e *event) visitUsage(t *token, path []string) {
	switch {
	case len(path) == 1 && path[0] == "iterations" && t.kind == objectEnd:
		e.iterations.tokens = e.iterations.tokens.plus(e.iteration.byKind())
		e.iterations.hasMessage = e.iterations.hasMessage || !e.isCompaction
		e.iteration, e.isCompaction = counts{}, false
	case len(path) == 1:
		e.usage.set(path[0], t.tokens())
		e.details.set(path[0], t.tokens())
	case len(path) == 2 && (path[0] == "prompt_tokens_details" || path[0] == "input_tokens_details"):
		e.details.set(path[1], t.tokens())
	case len(path) == 2 && path[0] == "iterations":
		e.iteration.set(path[1], t.tokens())
		e.isCompaction = e.isCompaction || path[1] == "type" && string(t.text) == "compaction"
	}
}

func (e *event) visitNested(t *token) {
	outer, name, direct := t.path[0], t.name(0), len(t.path) == 2
	switch {
	case direct && name == "id" && (outer == "response" || outer == "message"):
		e.setID(t)
	case direct && outer == "choices" && name == "index":
		e.choices = max(e.choices, t.integer()+1)
	case direct && outer == "choices" && name == "finish_reason" && t.kind == text && t.size > 0:
		e.finish(string(t.text))
	default:
		e.visitOutput(t)
	}
}

func (e *event) finish(reason string) {
	e.finished++
	switch reason {
	case "length":
		e.cutOff++
	case "error":
		e.failed = true
	case "tool_calls":
		e.callsTool = true
	}
}

// visitOutput counts t if it is generated text.
func (e *event) visitOutput(t *token) {
	if t.kind != text || t.path[0] != "choices" && t.path[0] != "delta" && t.path[0] != "content" {
		return
	}
	if t.name(1) == "reasoning_details" { // it repeats the reasoning
		return
	}
	switch t.name(0) {
	case "reasoning", "reasoning_content": // some servers send the same text in both
		e.reasoning = max(e.reasoning, t.size)
	case "content", "text", "refusal", "name", "arguments", "transcript", "thinking", "partial_json", "delta":
		e.text += t.size
	}
}

func (e *event) hasOutput() bool { return e.text+e.reasoning > 0 }

// textBytes returns the size of the output, unless that is audio, whose size says nothing about tokens.
func (e *event) textBytes() int64 {
	if strings.HasSuffix(e.kind, "audio.delta") {
		return 0
	}
	return e.text + e.reasoning
}

// report returns the numbers that the event reports.
func (e *event) report() counts {
	if e.usage == (counts{}) && (e.choices == 0 || e.finished > 0) {
		return e.timings
	}
	return e.usage
}

func (e *event) isError() bool { return e.failed || e.kind == "error" || e.kind == "response.failed" }

func (e *event) isFirst() bool { return e.kind == "message_start" || e.kind == "response.created" }

func (e *event) isLast() bool {
	switch e.kind {
	case "message_stop", "response.completed", "response.incomplete", "response.failed":
		return true
	}
	return e.done
}
