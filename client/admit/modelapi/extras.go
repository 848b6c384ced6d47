package modelapi

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// Extras are what a response reports about its surcharges.
type Extras struct {
	// CacheWrite1h is the part of Usage.CacheWrite that is cached for an hour.
	CacheWrite1h uint32    `json:"cache_write_1h,omitzero"`
	ToolCalls    ToolCalls `json:"tool_calls,omitzero"`

	options [len(Options)]string // the values with which the request was served; "": not reported
}

// ToolCalls has the number of calls for each of ToolNames.
type ToolCalls [len(ToolNames)]uint32

// MarshalJSON returns an object with the tools that were called.
func (calls ToolCalls) MarshalJSON() ([]byte, error) {
	byName := map[string]uint32{}
	for i, n := range calls {
		if n > 0 {
			byName[ToolNames[i]] = n
		}
	}
	return json.Marshal(byName)
}

// plus adds the extras of a later model call.
func (x Extras) plus(later Extras) Extras {
	x.CacheWrite1h = bounded(int64(x.CacheWrite1h) + int64(later.CacheWrite1h))
	for i, n := range later.ToolCalls {
		x.ToolCalls[i] = bounded(int64(x.ToolCalls[i]) + int64(n))
	}
	for i, value := range later.options {
		x.options[i] = cmp.Or(value, x.options[i])
	}
	return x
}

// An extrasReport is what one event, or all events of a call, say about surcharges.
type extrasReport struct {
	options [len(Options)]string

	// A stream shows each call of a tool as it happens, and has the totals only at its end.
	shown, totals [len(ToolNames)]int64

	splitsCacheWrites bool  // a usage says for how long its tokens are cached
	written1h         int64 // in the usage itself
	iterations1h      int64 // in all of usage.iterations
}

// visit notes the next token of an event.
func (r *extrasReport) visit(t *token) {
	if t.kind != text && t.kind != literal || len(t.path) == 0 {
		return
	}
	path := t.path
	wrapped := len(path) > 1 && (path[0] == "response" || path[0] == "message")
	if wrapped {
		path = path[1:]
	}
	switch name := t.name(0); {
	case len(path) == 1 || len(path) == 2 && path[0] == "usage":
		if i := slices.Index(Options[:], name); i >= 0 && t.kind == text {
			r.options[i] = max(r.options[i], string(t.text)) // the same in any order, should the event have two
		}
	case path[0] == "usage":
		r.visitUsage(t, path[1])
	case name != "type":
	case wrapped && len(path) == 2 && path[0] == "output":
		countToolCall(&r.totals, string(t.text))
	case !wrapped && len(path) <= 3 && slices.Contains([]string{"output", "item", "content", "content_block"}, path[0]):
		if len(path) == 2 || path[1] == "content" {
			countToolCall(&r.shown, string(t.text))
		}
	}
}

// visitUsage notes a value that is nested in the given member of a usage.
func (r *extrasReport) visitUsage(t *token, member string) {
	switch name := t.name(0); {
	case name == "ephemeral_5m_input_tokens":
		r.splitsCacheWrites = r.splitsCacheWrites || t.tokens() > 0
	case name == "ephemeral_1h_input_tokens":
		n := max(t.tokens(), 0)
		r.splitsCacheWrites = r.splitsCacheWrites || n > 0
		if member == "iterations" {
			r.iterations1h += n
		} else {
			r.written1h = max(r.written1h, n)
		}
	case member == "server_tool_use":
		if i := slices.Index(ToolNames[:], strings.TrimSuffix(name, "_requests")); i >= 0 {
			r.totals[i] = max(r.totals[i], t.tokens())
		}
	}
}

// countToolCall counts a part of the output if its type is that of a tool's call, such as OpenAI's
// web_search_call or Anthropic's bash_code_execution_tool_result. An error in a result takes the call back.
func countToolCall(calls *[len(ToolNames)]int64, kind string) {
	for i, name := range ToolNames {
		switch _, suffix, _ := strings.Cut(kind, name); suffix {
		case "_call", "_tool_result":
			calls[i]++
		case "_tool_result_error":
			calls[i]--
		}
	}
}

// add notes the next event of a call.
func (r *extrasReport) add(e *event) {
	later := &e.extras
	for i, value := range later.options {
		r.options[i] = cmp.Or(value, r.options[i])
	}
	for i := range ToolNames {
		if e.kind != "response.output_item.added" { // the item comes again when it is done
			r.shown[i] += later.shown[i]
		}
		r.totals[i] = max(r.totals[i], later.totals[i])
	}
	r.splitsCacheWrites = r.splitsCacheWrites || later.splitsCacheWrites
	r.written1h, r.iterations1h = max(r.written1h, later.written1h), max(r.iterations1h, later.iterations1h)
}

// surcharged returns the extras of a call that has used these tokens. A call without tokens has failed.
func (c *call) surcharged(req Request, tokens Usage) Extras {
	r := &c.extras
	x := Extras{options: r.options}
	if tokens.sum() == 0 {
		return x
	}
	written := r.written1h + r.iterations1h
	switch {
	case req.CachesFor1h && !r.splitsCacheWrites:
		written = int64(tokens.CacheWrite)
	case c.iterations.hasMessage:
		written = max(r.written1h, r.iterations1h)
	}
	x.CacheWrite1h = min(bounded(written), tokens.CacheWrite)
	for i := range ToolNames {
		x.ToolCalls[i] = bounded(max(r.shown[i], r.totals[i]))
	}
	if req.SearchesWeb {
		x.ToolCalls[webSearch] = max(x.ToolCalls[webSearch], 1)
	}
	return x
}
