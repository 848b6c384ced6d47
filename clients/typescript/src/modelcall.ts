import { tokensOf, type Estimate } from './estimate.js'
import { Counts, type Iterations, type ModelEvent } from './event.js'

/**
 * Collects the events of one model call, and knows how many tokens it has used.
 *
 * A server reports usage once for the whole call, as running totals on many events, or (llama.cpp)
 * once for each choice as it finishes. Only the last kind is added up.
 */
export class ModelCall {
  id = ''
  failed = false
  hasOutput = false
  /** Some servers give each chunk a new id. */
  private idChanges = false
  /** Its last event has come. */
  private ended = false

  private usage = new Counts()
  private iterations: Iterations = { tokens: 0, hasMessage: false }
  private images = 0
  /** Usage has come with the output of an unfinished choice. */
  private running = false
  /** Usage has come in an event that is about no single choice. */
  private summarized = false
  private hasTimings = false

  private choices = 0
  private finished = 0
  private cutOff = 0
  /** The value of `finished` when the last usage came. */
  private finishedAtReport = 0
  private readonly perChoice = { reports: 0, prompt: 0, output: 0 }

  private textBytes = 0
  /** The bytes of output that no usage covers yet. */
  private unreportedBytes = 0

  /** @param isStream false if its only event is a whole answer */
  constructor(
    private readonly request: Estimate,
    private readonly isStream: boolean,
  ) {}

  get hasReport(): boolean {
    return !this.usage.isEmpty || this.iterations.tokens > 0
  }

  /** Whether it has output that no usage covers yet. */
  get awaitsUsage(): boolean {
    return this.unreportedBytes > 0
  }

  /** Whether the model has finished, as far as the events so far show. */
  get isFinished(): boolean {
    return this.ended || (this.choices > 0 && this.finished >= Math.max(this.choices, this.request.perPrompt))
  }

  /** Reports whether an event belongs to the next model call. An agent or a proxy may send several in one stream. */
  precedes(event: ModelEvent): boolean {
    const bothHaveIds = this.id !== '' && event.id !== ''
    const hasOtherId = bothHaveIds && event.id !== this.id
    if (event.isFirst && this.ended) return true
    if (event.isMessageStart && this.hasOutput) return true // not so for responses, which llama.cpp interleaves
    if (hasOtherId && this.ended) return true
    const reopensChoice = this.hasFinished(event) && (event.hasOutput || event.finished === 0)
    if (hasOtherId && !this.idChanges && event.isChunk && (this.summarized || (reopensChoice && this.hasReport))) return true
    // Some servers repeat a finish_reason, with each of several tool calls.
    const repeatsFinish = bothHaveIds && !hasOtherId && !this.summarized && (event.finished > 0 || !this.hasReport)
    return event.hasOutput && (this.ended || (reopensChoice && !repeatsFinish))
  }

  /** Reports whether an event has choices, and all of them have finished before it. */
  private hasFinished(event: ModelEvent): boolean {
    return event.choices > 0 && event.choices <= this.choices && this.choices <= this.finished
  }

  add(event: ModelEvent): void {
    // Some proxies put an empty choice into the event that is about the call as a whole.
    const isSummary = event.choices === 0 || (this.hasFinished(event) && event.finished === 0 && !event.hasOutput)
    // An empty chunk after the finish may be the next call's first, so its id is not taken.
    if (event.id !== '' && (this.id === '' || !this.hasFinished(event))) {
      this.idChanges ||= this.id !== '' && event.id !== this.id
      this.id = event.id
    }
    this.images = Math.max(this.images, event.images)
    this.ended ||= event.isLast
    this.failed ||= event.isError
    this.hasOutput ||= event.hasOutput
    this.hasTimings ||= event.hasTimings
    this.choices = Math.max(this.choices, event.choices)
    this.finished += event.finished
    this.cutOff += event.cutOff
    this.textBytes += event.textBytes
    this.unreportedBytes += event.textBytes
    if (event.iterations.tokens > 0) this.addIterations(event)
    if (!event.report.isEmpty) this.addReport(event, isSummary)
  }

  /** Notes a list of iterations, which covers all output so far. */
  private addIterations(event: ModelEvent): void {
    this.iterations = event.iterations
    this.hasOutput = true
    this.unreportedBytes = 0
    // No reply was generated, whatever the first event said.
    if (!event.iterations.hasMessage && event.report.isEmpty) this.usage = new Counts()
  }

  private addReport(event: ModelEvent, isSummary: boolean): void {
    const { report } = event
    const before = this.reportedOutput
    this.usage.update(report)
    this.running ||= this.isStream && event.choices > 0 && event.finished === 0 && event.hasOutput
    this.summarized ||= isSummary
    const followsChoice = this.finished > this.finishedAtReport || event.hasTimings
    if (followsChoice && !this.running && this.perChoice.reports < Math.min(this.finished, this.choices)) {
      this.perChoice.reports++
      this.perChoice.prompt += report.promptTokens
      this.perChoice.output += report.outputTokens
    }
    this.finishedAtReport = this.finished
    const reportsOutput = report.outputTokens > 0 && !event.isFirst // Anthropic's first event has a placeholder
    this.hasOutput ||= reportsOutput
    // A number that only repeats next to new text doesn't cover that text.
    if (this.reportedOutput > before || (reportsOutput && !event.hasOutput)) this.unreportedBytes = 0
  }

  private get reportedOutput(): number {
    return Math.max(this.usage.outputTokens, this.perChoice.output)
  }

  /** Whether the usage so far covers only some of several choices. */
  private get lacksChoices(): boolean {
    return this.choices > 1 && ((this.hasTimings && this.perChoice.reports < this.choices) || (this.running && !this.summarized))
  }

  /** Returns the tokens so far, with an estimate for what is not reported. Returns undefined for a whole answer without usage. */
  tokens(): number | undefined {
    if (this.failed && !this.hasOutput) return 0
    if (!this.isStream && !this.hasReport) return undefined
    const { request, usage, iterations } = this
    // The choices for one prompt share it, although each reports it.
    let prompt = Math.max(usage.promptTokens, Math.floor(this.perChoice.prompt / request.perPrompt))
    let output = this.reportedOutput
    if (this.lacksChoices) {
      prompt = Math.max(prompt, request.prompt)
      // A choice that was cut off is as long as the request allows.
      output = Math.max(output, tokensOf(this.textBytes), this.cutOff * Math.min(usage.outputTokens, request.answerLength))
    } else {
      if (prompt === 0 && usage.total === 0 && iterations.tokens === 0) prompt = request.prompt
      output += tokensOf(this.unreportedBytes)
    }
    return this.images + (iterations.hasMessage ? Math.max(prompt + output, iterations.tokens) : prompt + output + iterations.tokens)
  }
}
