package modelapi

import (
	"bytes"
	"slices"
)

// isPromptField reports whether the model reads this top-level member of a request.
func isPromptField(name string) bool {
	switch name {
	case "messages", "prompt", "input", "system", "instructions", "suffix", "prediction", "text", // OpenAI and Anthropic
		"tools", "functions", "response_format", "output_config", "output_format",
		"query", "documents", "texts", "inputs", "content", // reranking and embeddings
		"input_prefix", "input_suffix", "input_extra", "chat_template", "chat_template_kwargs": // llama.cpp and vLLM
		return true
	}
	return false
}

// A promptSize adds up the tokens of a prompt. It counts in bytes of text, to round only once.
type promptSize struct {
	bytes int64

	// Anthropic's "source" has a file or plain text in its data. Its type may come after the data.
	sourceData   int64
	sourceIsText bool

	// The model may not read the messages before a compaction, or tools with defer_loading.
	compacted, deferred int64
	messages            int64 // bytes of the messages so far
	elementStart        int64 // bytes when the current message or tool began
	marked              bool  // it has a compaction or is deferred
}

// add counts a token within a member for which isPromptField is true.
func (p *promptSize) add(t *token) {
	p.noteOptional(t)
	name := t.name(0)
	switch {
	case isDataURL(t):
		p.bytes += fileTokens * bytesPerToken
	case isFreeForm(t):
		if t.kind == literal {
			p.bytes += bytesPerToken
		} else {
			p.bytes += t.size
		}
	case t.kind == objectEnd && name == "source":
		p.bytes += p.source()
		p.sourceData, p.sourceIsText = 0, false
	case t.isNumber() && len(t.path) == 1: // in a list of token ids
		p.bytes += bytesPerToken
	case t.kind != text:
	case t.name(1) == "source" && name == "data":
		p.sourceData += t.size
	case t.name(1) == "source" && name == "type":
		p.sourceIsText = string(t.text) == "text"
	case isFile(t):
		p.bytes += fileTokens * bytesPerToken
	case !isMarkup(t):
		p.bytes += t.size
	}
}

// noteOptional finds the messages and tools that the model may not read.
func (p *promptSize) noteOptional(t *token) {
	switch field, size := t.path[0], p.bytes-p.elementStart; {
	case len(t.path) == 1 && t.kind == objectStart:
		p.elementStart, p.marked = p.bytes, false
	case len(t.path) == 1 && t.kind == objectEnd && field == "messages":
		if p.marked {
			p.compacted = p.messages
		}
		p.messages += size
	case len(t.path) == 1 && t.kind == objectEnd && field == "tools" && p.marked:
		p.deferred += size
	case t.kind == literal && slices.Equal(t.path, []string{"tools", "defer_loading"}):
		p.marked = p.marked || string(t.text) == "true"
	case t.kind == text && slices.Equal(t.path, []string{"messages", "content", "type"}):
		p.marked = p.marked || string(t.text) == "compaction"
	}
}

// source returns the bytes that count for the source that is being read.
func (p *promptSize) source() int64 {
	if p.sourceIsText || p.sourceData == 0 {
		return p.sourceData
	}
	return fileTokens * bytesPerToken
}

// tokens returns the size of the prompt, and of the part that the model is sure to read.
func (p *promptSize) tokens() (all, certain uint32) {
	size := p.bytes + p.source()
	return bounded(tokensOf(size)), bounded(tokensOf(max(size-p.compacted-p.deferred, 0)))
}

// isDataURL reports whether t is a file in base64, and not in a place where the model reads text.
func isDataURL(t *token) bool {
	return t.kind == text && bytes.HasPrefix(t.text, []byte("data:")) && bytes.Contains(t.text, []byte(";base64,")) &&
		!slices.Contains([]string{"content", "text", "prompt", "system", "instructions"}, t.name(0))
}

// isFreeForm reports whether t is part of a schema or of a tool's input. The model reads those as
// JSON, with the names of their members, and the client chooses these names.
func isFreeForm(t *token) bool {
	switch t.path[0] {
	case "tools", "functions", "response_format", "output_config", "output_format", "text", "chat_template_kwargs":
		return true
	}
	around := t.path[1:]
	if t.kind == memberName && len(around) > 0 {
		around = around[:len(around)-1]
	}
	return slices.Contains(around, "input")
}

// isFile reports whether the string t is the content or the address of an image or another file.
func isFile(t *token) bool {
	switch t.name(0) {
	case "image", "images", "image_url", "file_data", "file_id", "file_url", "document_url", "data", "result",
		"multimodal_data", "image_embeds", "audio_embeds":
		return true
	case "url":
		return slices.Contains([]string{"image_url", "audio_url", "video_url", "source"}, t.name(1))
	}
	return false
}

// isMarkup reports whether the string t structures the request, and is not text for the model.
func isMarkup(t *token) bool {
	switch t.name(0) {
	case "signature", "encrypted_content", "encrypted_index":
		return true
	case "role", "type", "id", "detail", "media_type":
		return t.size <= maxText
	}
	return false
}
