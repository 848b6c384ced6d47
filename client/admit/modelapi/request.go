package modelapi

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// MaxTokens is the largest number that this package returns.
const MaxTokens = 1_000_000_000

// MaxRequest is how many bytes of a request should be kept in memory for its estimate.
const MaxRequest = 32 << 20

const (
	bytesPerToken = 4
	fileTokens    = 1000 // for each image or file
	defaultAnswer = 1000 // for an answer whose length the request leaves open
	unreadPrompt  = MaxRequest / bytesPerToken
)

// DeferredMessage is the error message for a Request that is Deferred.
const DeferredMessage = "Background and batch requests are not supported, because their token usage is reported " +
	"only after the response and can't be counted. Please send an ordinary request."

// A Request is what a request to a model says about its tokens.
type Request struct {
	// Prompt is the estimated size of the prompt in tokens. KnownPrompt is the part of it that is
	// certain. The rest is text that the model may skip, or a guess for a body that can't be read.
	Prompt, KnownPrompt uint32

	Answers      uint32 // how many answers it asks for, over all of its prompts
	AnswerLength uint32 // the most tokens that each may have
	PerPrompt    uint32 // how many answers the client gets for each prompt

	Model      string // the first bytes of the model's name
	Stream     bool   // it asks for server-sent events
	LacksUsage bool   // it asks for a stream of chat or completions without usage: see [AskForUsage]
	Deferred   bool   // the model goes on after the response, so the response has no usage

	CachesFor1h bool // it asks to cache a part of its prompt for an hour
	SearchesWeb bool // it has web_search_options, whose one search the response doesn't report
}

// Need returns the tokens to reserve for r. Unless maxAnswer is 0, it caps those for each answer.
func (r Request) Need(maxAnswer uint32) Need {
	return Need{Prompt: r.KnownPrompt, Answers: bounded(int64(r.Prompt-r.KnownPrompt) + r.answerTokens(maxAnswer))}
}

func (r Request) answerTokens(maxAnswer uint32) int64 {
	return int64(r.Answers) * int64(min(r.AnswerLength, cmp.Or(maxAnswer, MaxTokens)))
}

// Within returns r with a Prompt of at most reserved tokens. A prompt that could not be read then
// counts as much as was reserved for it.
func (r Request) Within(reserved uint32) Request {
	r.Prompt = max(min(r.Prompt, reserved), r.KnownPrompt)
	return r
}

// ParseRequest estimates the tokens of a request from its URL's path and its body. It never fails:
// a body that is not a JSON object is guessed to be one file.
func ParseRequest(urlPath string, body []byte) Request {
	var p requestParser
	isObject := BeginsAsObject(body) && bytes.IndexByte(body, 0) < 0
	if isObject {
		s := scanner{visit: p.visit}
		s.write(body)
		if len(body) < MaxRequest { // a string that goes on beyond that is too long for a text
			s.endValue()
		}
	}
	r := p.request(urlPath)
	if !isObject {
		r.Prompt = fileTokens
	}
	return r
}

// ParsePartialRequest is like ParseRequest for a body of which only the beginning could be read.
// The rest may hide any amount of text.
func ParsePartialRequest(urlPath string, beginning []byte) Request {
	r := ParseRequest(urlPath, beginning)
	r.Prompt = max(r.Prompt, unreadPrompt)
	return r
}

// A requestParser collects the settings of a request, and the size of its prompt.
type requestParser struct {
	prompt promptSize
	model  string

	longest, n, bestOf int64
	listed             int64 // elements in the list "prompt" that are prompts themselves
	listHasTokens      bool  // that list has token ids, so it is a single prompt
	hasInput, hasBatch bool

	stream, asksForUsage, deferred bool
	cachesFor1h, searchesWeb       bool
}

func (p *requestParser) visit(t *token) {
	if len(t.path) == 0 {
		return
	}
	field := t.path[0]
	p.cachesFor1h = p.cachesFor1h || isCacheFor1h(t)
	switch {
	case t.depth == 1 && t.kind == objectStart && field == "web_search_options":
		p.searchesWeb = true
	case t.depth == 1 && t.kind == memberName:
		p.hasInput = p.hasInput || field == "input"
		p.hasBatch = p.hasBatch || field == "input_file_id" || field == "requests"
		p.asksForUsage = p.asksForUsage && field != "stream_options" // of two such members the last counts
	case isPromptField(field):
		p.prompt.add(t)
		if field == "prompt" && t.depth == 2 && len(t.path) == 1 && t.kind != objectEnd {
			p.listed++
			p.listHasTokens = p.listHasTokens || t.isNumber()
		}
	case t.kind != text && t.kind != literal:
	case t.depth == 1:
		p.setting(field, t)
	case t.depth == 2 && field == "stream_options" && t.name(0) == "include_usage":
		p.asksForUsage = t.isTrue()
	}
}

// isCacheFor1h reports whether t is the "1h" in a cache_control. The input of a tool is only data.
func isCacheFor1h(t *token) bool {
	return string(t.text) == "1h" && strings.EqualFold(t.name(0), "ttl") && looseName(t.name(1)) == "cachecontrol" &&
		!slices.Contains(t.path[1:], "input")
}

func (p *requestParser) setting(field string, t *token) {
	switch field {
	case "model":
		if t.kind == text {
			p.model = string(t.text)
		}
	case "stream":
		p.stream = t.isTrue()
	case "background", "deferred":
		p.deferred = p.deferred || t.isTrue()
	case "n", "n_cmpl":
		p.n = max(p.n, t.integer())
	case "best_of":
		p.bestOf = max(p.bestOf, t.integer())
	case "max_tokens", "max_completion_tokens", "max_output_tokens", "max_new_tokens", "n_predict":
		length := t.integer()
		if length < 0 { // no limit; llama.cpp prefers its n_predict to a max_tokens next to it
			length = defaultAnswer
		}
		p.longest = max(p.longest, length)
	}
}

// lastSegments returns the last two segments of a path without the differences that servers may
// overlook: case, further slashes, and suffixes such as ".json" or ";v=1".
func lastSegments(urlPath string) (parent, last string) {
	for segment := range strings.FieldsFuncSeq(strings.ToLower(urlPath), func(c rune) bool { return c == '/' }) {
		if i := strings.IndexAny(segment, ".;"); i >= 0 {
			segment = segment[:i]
		}
		parent, last = last, segment
	}
	return parent, last
}

func (p *requestParser) request(urlPath string) Request {
	parent, endpoint := lastSegments(urlPath)
	r := Request{
		AnswerLength: uint32(cmp.Or(p.longest, defaultAnswer)), PerPrompt: uint32(max(p.n, 1)),
		Model: p.model, Stream: p.stream, CachesFor1h: p.cachesFor1h, SearchesWeb: p.searchesWeb,
		LacksUsage: p.stream && endpoint == "completions" && !p.asksForUsage,
		Deferred:   p.deferred || endpoint == "batches" && (p.hasBatch || parent == "v1" || parent == "messages"),
	}
	r.Prompt, r.KnownPrompt = p.prompt.tokens()
	if p.generates(endpoint) {
		prompts := max(p.listed, 1)
		if p.listHasTokens {
			prompts = 1
		}
		r.Answers = bounded(prompts * max(p.n, p.bestOf, 1))
	}
	return r
}

// generates reports whether the response has generated tokens. Libraries may not know the path,
// and then recognize a request for embeddings by its model.
func (p *requestParser) generates(endpoint string) bool {
	switch endpoint {
	case "embeddings", "moderations", "rerank", "count_tokens", "input_tokens":
		return false
	case "completions", "responses", "messages":
		return true
	}
	return !p.hasInput || p.longest > 0 || !strings.Contains(strings.ToLower(p.model), "embed")
}

func tokensOf(textBytes int64) int64 { return (textBytes + bytesPerToken - 1) / bytesPerToken }

func bounded(tokens int64) uint32 { return uint32(min(tokens, MaxTokens)) }
