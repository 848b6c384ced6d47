package modelapi

import "cmp"

// A call collects the events of one model call, and knows how many tokens it has used.
//
// A server reports usage in one of three ways: once for the whole call, as running totals on many
// events, or (llama.cpp) once for each choice as it finishes. Only the last kind is added up. A usage
// that has only zeros, and no iterations, counts as missing.
type call struct {
	id        string
	idChanges bool // some servers give each chunk a new id
	callsTool bool // so an agent may go on with another call
	ended     bool // its last event has come
	failed    bool
	hasOutput bool

	usage      counts     // the latest numbers
	details    cacheShare // the latest too
	iterations iterations
	images     Usage
	extras     extrasReport
	running    bool // usage has come with the output of an unfinished choice
	summarized bool // usage has come in an event that is about no single choice
	hasTimings bool // the server is llama.cpp

	choices, finished, cutOff int64 // as in an event
	finishedAtReport          int64 // finished, when the last usage came
	perChoice                 struct{ reports, prompt, cached, output int64 }

	text       int64 // bytes of output
	unreported int64 // those that came after the usage last covered them
}

// precedes reports whether e belongs to another model call that follows c. An agent or a proxy may
// send several calls in one stream.
func (c *call) precedes(e *event) bool {
	sameID := c.id != "" && e.id == c.id
	otherID := c.id != "" && e.id != "" && !sameID
	reopensChoice := c.choicesAreFinished(e) && (e.hasOutput() || e.finished == 0)
	switch {
	case e.isFirst() && c.ended, e.kind == "message_start" && c.hasOutput: // llama.cpp interleaves responses
		return true
	case otherID && c.ended:
		return true
	case otherID && !c.idChanges && e.isChunk && (c.summarized || reopensChoice && c.hasReport()):
		return true
	}
	// Some servers repeat a finish_reason, with each of several tool calls.
	repeatsFinish := sameID && !c.summarized && (e.finished > 0 || !c.hasReport())
	return e.hasOutput() && (c.ended || reopensChoice && !repeatsFinish)
}

// choicesAreFinished reports whether e has choices, and all of them have finished before it.
func (c *call) choicesAreFinished(e *event) bool {
	return 0 < e.choices && e.choices <= c.choices && c.choices <= c.finished
}

// isSummary reports whether e is about the call as a whole. Some proxies put an empty choice there.
func (c *call) isSummary(e *event) bool {
	return e.choices == 0 || c.choicesAreFinished(e) && e.finished == 0 && !e.hasOutput()
}

// add notes the next event. stream is false if e is a whole answer.
func (c *call) add(e *event, stream bool) {
	summary := c.isSummary(e)
	if e.id != "" && (c.id == "" || !c.choicesAreFinished(e)) { // an empty chunk may be the next call's first
		c.idChanges = c.idChanges || c.id != "" && e.id != c.id
		c.id = e.id
	}
	c.callsTool = c.callsTool || e.callsTool
	c.extras.add(e)
	if images := e.images.byKind(); images.sum() > c.images.sum() {
		c.images = images
	}
	c.ended = c.ended || e.isLast()
	c.failed = c.failed || e.isError()
	c.hasOutput = c.hasOutput || e.hasOutput()
	c.hasTimings = c.hasTimings || e.hasTimings
	c.choices = max(c.choices, e.choices)
	c.finished += e.finished
	c.cutOff += e.cutOff
	c.text += e.textBytes()
	c.unreported += e.textBytes()
	if e.iterations.tokens.sum() > 0 {
		c.addIterations(e)
	}
	if report := e.report(); report != (counts{}) {
		c.running = c.running || stream && e.choices > 0 && e.finished == 0 && e.hasOutput()
		c.summarized = c.summarized || summary
		c.addReport(e, report)
	}
}

// addIterations notes a list of iterations, which covers all output so far. Next to a list of only
// compactions, totals of 0 aren't missing: no reply was generated, whatever the first event said.
func (c *call) addIterations(e *event) {
	c.iterations, c.hasOutput, c.unreported = e.iterations, true, 0
	if !e.iterations.hasMessage && e.report() == (counts{}) {
		c.usage = counts{}
	}
}

func (c *call) addReport(e *event, report counts) {
	before := c.reportedOutput()
	c.usage.update(report)
	details := e.details.atLeast(e.timings.cache())
	c.details = cacheShare{cmp.Or(details.read, c.details.read), cmp.Or(details.written, c.details.written)}
	followsChoice := c.finished > c.finishedAtReport || e.hasTimings
	if sum := &c.perChoice; followsChoice && !c.running && sum.reports < min(c.finished, c.choices) {
		sum.reports++
		sum.prompt += report.promptTokens()
		sum.cached += max(details.read, report.cacheRead)
		sum.output += report.outputTokens()
	}
	c.finishedAtReport = c.finished
	// Anthropic's first event has a placeholder for the output.
	reportsOutput := report.outputTokens() > 0 && !e.isFirst()
	c.hasOutput = c.hasOutput || reportsOutput
	// A number that merely repeats next to new text doesn't cover that text.
	if c.reportedOutput() > before || reportsOutput && !e.hasOutput() {
		c.unreported = 0
	}
}

func (c *call) reportedOutput() int64 { return max(c.usage.outputTokens(), c.perChoice.output) }

func (c *call) hasReport() bool { return c.usage != (counts{}) || c.iterations.tokens.sum() > 0 }

// lacksChoices reports whether the usage so far covers only some of several choices.
func (c *call) lacksChoices() bool {
	return c.choices > 1 && (c.hasTimings && c.perChoice.reports < c.choices || c.running && !c.summarized)
}

// tokens returns the tokens that the call has used so far, and whether their total is estimated. A call
// that reports an error before any output has used none, even if the response's status is 200.
func (c *call) tokens(req Request) (tokens Usage, estimated bool) {
	if c.failed && !c.hasOutput {
		return Usage{}, false
	}
	// The choices for one prompt share it, although each reports it.
	prompt := max(c.usage.promptTokens(), c.perChoice.prompt/int64(max(req.PerPrompt, 1)))
	output := c.reportedOutput()
	reported := c.withIterations(c.byKind(req, prompt, output))
	switch {
	case c.lacksChoices():
		prompt = max(prompt, int64(req.Prompt))
		// A choice that was cut off is as long as the request allows.
		longest := min(c.usage.outputTokens(), int64(req.AnswerLength))
		output = max(output, tokensOf(c.text), min(c.cutOff, MaxTokens)*longest)
	case prompt == 0 && c.usage.total == 0 && c.iterations.tokens.sum() == 0:
		prompt = int64(req.Prompt)
		fallthrough
	default:
		output += tokensOf(c.unreported)
	}
	tokens = c.withIterations(c.byKind(req, prompt, output))
	return tokens.plus(c.images), tokens.sum() > reported.sum() || !c.hasReport()
}

// byKind divides the tokens of the message itself into their kinds. If the server reports only
// total_tokens, the prompt's estimate counts as input and the rest as output. For a request without
// answers, such as one for embeddings, all tokens count as input.
func (c *call) byKind(req Request, prompt, output int64) Usage {
	if prompt == 0 { // there is only a total, which outputTokens has taken for output
		prompt = c.usage.total - min(c.usage.output, c.usage.total)
		if c.guessesKinds(req) {
			prompt = min(prompt, int64(req.Prompt))
		}
		output -= prompt
	}
	cache := c.details.atLeast(c.usage.cache())
	if c.perChoice.reports > 1 {
		cache.read = c.perChoice.cached / int64(max(req.PerPrompt, 1))
	}
	return usageOf(prompt, output, cache)
}

// guessesKinds reports whether the server has reported only a total for both prompt and output.
func (c *call) guessesKinds(req Request) bool {
	return req.Answers > 0 && c.usage.total > 0 && c.usage == counts{total: c.usage.total}
}

// withIterations returns the tokens of all iterations, given those of the message itself.
func (c *call) withIterations(message Usage) Usage {
	switch all := c.iterations.tokens; {
	case !c.iterations.hasMessage:
		return message.plus(all)
	case all.sum() > message.sum():
		return all
	}
	return message
}

// A tally adds up the model calls of one response.
type tally struct {
	request Request
	stream  bool

	call      call   // the current one
	calls     int    // how many came before it
	earlier   Usage  // their tokens
	extras    Extras // and their extras
	estimated bool   // some of those are estimated
	guessed   bool   // the kinds of some are a guess
}

func (t *tally) add(e *event) {
	if t.stream && t.call.precedes(e) {
		t.nextCall()
	}
	t.call.add(e, t.stream)
}

func (t *tally) nextCall() {
	if tokens, source := t.current(); source != Unknown {
		t.calls++
		t.earlier = t.earlier.plus(tokens)
		t.extras = t.extras.plus(t.call.surcharged(t.request, tokens))
		t.guessed = t.guessed || t.call.guessesKinds(t.request)
		t.estimated = t.estimated || source == Estimated
	}
	t.call = call{}
}

// current returns the tokens of the current call.
func (t *tally) current() (Usage, Source) {
	c := &t.call
	tokens, estimated := c.tokens(t.request)
	switch {
	case !estimated:
		return tokens, Reported
	case !c.hasReport() && (!t.stream || t.calls > 0 && !c.hasOutput):
		return Usage{}, Unknown
	}
	return tokens, Estimated
}

// used returns the tokens of all calls.
func (t *tally) used() (Usage, Source) {
	tokens, source := t.current()
	switch {
	case t.estimated:
		source = Estimated
	case source == Unknown && t.calls > 0:
		source = Reported
	}
	return t.earlier.plus(tokens), source
}
