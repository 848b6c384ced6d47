package modelapi

import (
	"bytes"
	"cmp"
	"path"
	"slices"
)

// MaxTokens is the largest number that this package returns.
const MaxTokens = 1_000_000_000

// MaxRequest is how many bytes of a request should be kept in memory for its estimate.
const MaxRequest = 32 << 20

// The rules of estimates.
const (
	bytesPerToken = 4
	fileTokens    = 1000 // for each image or file
	defaultAnswer = 1000 // for an answer whose length the request leaves open
)

// A Request is what the body of a request says about its tokens.
type Request struct {
	Prompt uint32 // the estimated tokens of the prompt
	Answer uint32 // how many tokens its answers may have
	Model  string // the first bytes of the model's name
	Stream bool   // it asks for server-sent events
	// LacksUsage says that it asks for a stream of chat or completions without a usage: see [AskForUsage].
	LacksUsage bool
}

// Estimate returns how many tokens to reserve for r: at least 1.
func (r Request) Estimate() uint32 { return max(bounded(int64(r.Prompt)+int64(r.Answer)), 1) }

// ParseRequest estimates the tokens of a request from body, its JSON or the beginning of that. The last segment of urlPath
// says whether an answer has tokens: that of embeddings has none. ParseRequest never fails: a body that is no JSON object
// counts as a prompt of 1000 tokens, like one file.
func ParseRequest(urlPath string, body []byte) Request {
	p := requestParser{answers: 1}
	s := scanner{visit: p.visit}
	s.write(body)
	s.endValue()
	if !bytes.HasPrefix(bytes.TrimLeft(body, "\ufeff \t\r\n"), []byte("{")) {
		p = requestParser{answers: 1, tokens: fileTokens}
	}
	p.Prompt = bounded(p.tokens + tokensOf(p.textBytes))
	endpoint := path.Base(urlPath)
	if !slices.Contains([]string{"embeddings", "moderations", "rerank", "count_tokens", "input_tokens"}, endpoint) {
		p.Answer = bounded(cmp.Or(p.longest, defaultAnswer) * p.answers)
	}
	p.LacksUsage = p.Stream && endpoint == "completions" && !p.asksForUsage
	return p.Request
}

type requestParser struct {
	Request
	textBytes, tokens int64 // of the prompt: its text, and all else
	longest, answers  int64
	asksForUsage      bool
}

// visit takes the next value of a request's body from the scanner. It notes the settings, such as model, stream and
// max_tokens. It adds the text of the prompt to p.textBytes, and files and token numbers to p.tokens. It does not keep v.
func (p *requestParser) visit(v *value) {
	switch name, top := v.name(0), len(v.path) == 1; {
	case v.kind == object:
	case top && name == "model":
		p.Model = string(v.text)
	case top && name == "stream":
		p.Stream = string(v.text) == "true"
	case top && name == "n":
		n, _ := v.count()
		p.answers = max(n, 1)
	case top && (name == "max_completion_tokens" || name == "max_tokens" || name == "max_output_tokens"):
		n, _ := v.count()
		p.longest = max(p.longest, n)
	case len(v.path) == 2 && v.name(1) == "stream_options" && name == "include_usage":
		p.asksForUsage = string(v.text) == "true"
	case v.kind == literal:
		if top && (name == "prompt" || name == "input") { // a list of token numbers
			p.tokens++
		}
	case isFile(v):
		p.tokens += fileTokens
	case !slices.Contains([]string{"role", "type", "detail", "media_type", "signature", "encrypted_content"}, name):
		p.textBytes += v.size
	}
}

// isFile reports whether the string v is the content or the address of an image or another file.
func isFile(v *value) bool {
	switch v.name(0) {
	case "image_url", "images", "file_data", "file_id", "file_url":
		return true
	case "url", "data":
		return slices.Contains([]string{"image_url", "audio_url", "video_url", "input_audio", "source"}, v.name(1))
	}
	return false
}

func tokensOf(textBytes int64) int64 { return (textBytes + bytesPerToken - 1) / bytesPerToken }

func bounded(tokens int64) uint32 { return uint32(min(tokens, MaxTokens)) }
