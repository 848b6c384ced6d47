// How many tokens a call of OpenAI's or Anthropic's API may take, and how many it has taken. Nothing here trusts the form of JSON.

const bytesPerToken = 4
const tokensPerFile = 1000
/** What is expected of an answer if the request names no bound. */
const usualAnswer = 1000
/** An answer of JSON, or an event, that is longer than this is passed on unread. */
const maxUnread = 32 << 20

type Fields = Record<string, unknown>

function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {}
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && value >= 0
}

const files = new Set<unknown>(['image', 'image_url', 'input_image', 'file', 'input_file', 'document', 'input_audio'])
const notText = new Set(['role', 'type', 'id', 'index', 'signature', 'stop_reason', 'audio'])

/** Returns the tokens of the texts and files in a value, with fractions. */
function tokensIn(value: unknown): number {
  let tokens = 0
  for (const rest = [value]; rest.length > 0; ) {
    const next = rest.pop()
    if (typeof next === 'string') tokens += Buffer.byteLength(next) / bytesPerToken
    else if (typeof next === 'number') tokens++ // a prompt may be a list of tokens
    else if (files.has(fieldsOf(next).type)) tokens += tokensPerFile
    else for (const [name, field] of Object.entries(fieldsOf(next))) if (!notText.has(name)) rest.push(field)
  }
  return tokens
}

/** Returns the tokens that a request's prompt is taken to have, and the most that its answers may have. */
export function estimateOf(body: unknown): { prompt: number; answers: number } {
  const b = fieldsOf(body)
  const longest = Math.max(0, ...[b.max_completion_tokens, b.max_tokens, b.max_output_tokens].filter(isCount)) || usualAnswer
  const prompt = tokensIn([b.messages, b.prompt, b.input, b.system, b.instructions, b.tools])
  return { prompt: Math.ceil(prompt), answers: Math.ceil(longest * (isCount(b.n) ? Math.max(1, b.n) : 1)) }
}

/** Counts the tokens of one answer, from its objects or its bytes. */
export class Tally {
  /** Whether any of the answer has come. */
  hasBegun = false
  /** Whether the answer is one document, and no stream of events. */
  isDocument = false
  private readonly usage = new Map<string, number>() // the last value of each field
  private isFinal = false
  private seen = 0
  // llama.cpp, whose answers have timings, reports the usage of one choice, however many the client gets.
  private hasTimings = false
  private hasSeveralChoices = false
  private readonly decoder = new TextDecoder()
  private unread = '' // the document so far, or the last line
  private data = '' // of the event so far

  /** Takes an answer, or an event of a stream. */
  addObject(value: unknown): void {
    this.hasBegun = true
    const event = fieldsOf(value)
    const final = event.usage ?? fieldsOf(event.response).usage
    for (const [name, n] of Object.entries(fieldsOf(final ?? fieldsOf(event.message).usage))) {
      if (!isCount(n)) continue
      this.usage.set(name, n)
      this.isFinal ||= !!final && n > 0
    }
    const choices = Array.isArray(event.choices) ? event.choices.map(fieldsOf) : []
    if (event.type !== 'response.audio.delta') this.seen += tokensIn([event.delta, choices.map(c => c.delta ?? c.text ?? c.message)])
    this.hasTimings ||= !!event.timings
    this.hasSeveralChoices ||= choices.some(c => isCount(c.index) && c.index > 0)
  }

  /** Takes the next bytes of JSON, or of server-sent events. */
  addBytes(bytes: Uint8Array): void {
    const text = this.decoder.decode(bytes, { stream: true })
    if (!this.hasBegun && text.trim() !== '') {
      this.hasBegun = true
      this.isDocument = text.trimStart().startsWith('{')
    }
    const [first, ...lines] = this.isDocument ? [text] : text.split('\n')
    if (this.unread.length < maxUnread) this.unread += first
    for (const next of lines) {
      this.addLine(this.unread)
      this.unread = next
    }
  }

  private addLine(line: string): void {
    if (line.startsWith('data:') && this.data.length < maxUnread) this.data += line.slice('data:'.length)
    if (line.trim() !== '') return
    this.addJSON(this.data)
    this.data = ''
  }

  private addJSON(text: string): void {
    try {
      this.addObject(JSON.parse(text))
    } catch {
      // [DONE], a comment, or an answer that was cut off
    }
  }

  /** Returns the tokens that were used. A stream without usage costs its prompt and what was seen; of such a document nothing is known. */
  end(prompt: number): number | undefined {
    this.addJSON(this.isDocument ? this.unread : this.data + this.unread.replace(/^data:/, ''))
    const sum = (...names: string[]) => names.reduce((all, name) => all + (this.usage.get(name) ?? 0), 0)
    const input = sum('prompt_tokens', 'input_tokens', 'cache_creation_input_tokens', 'cache_read_input_tokens')
    const output = sum('completion_tokens', 'output_tokens')
    if (this.isFinal && this.hasTimings && this.hasSeveralChoices) return Math.ceil(Math.max(input, prompt) + Math.max(output, this.seen))
    if (this.isFinal) return Math.ceil(sum('total_tokens') || input + output)
    return this.isDocument ? undefined : Math.ceil((input || prompt) + Math.max(output, this.seen))
  }
}
