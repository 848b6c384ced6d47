// Reads one JSON object of a model's response: an event of a stream, or a whole answer.
import { fieldsOf, integerOf, isObject, objectsOf, stringOf, walk, type Fields } from './json.js'

/** The members of a usage, or of llama.cpp's timings, that report each number. */
const countNames = {
  total: ['total_tokens'],
  prompt: ['prompt_tokens'],
  input: ['input_tokens', 'prompt_n'],
  cacheWritten: ['cache_creation_input_tokens'],
  cacheRead: ['cache_read_input_tokens', 'cache_n'],
  output: ['completion_tokens', 'output_tokens', 'predicted_n'],
}
const countKinds = Object.keys(countNames) as (keyof typeof countNames)[]

/** The numbers of a usage. 0 means that a number was not reported. */
export class Counts {
  total = 0
  prompt = 0
  input = 0
  cacheWritten = 0
  cacheRead = 0
  output = 0

  /** Takes the largest of each number. */
  constructor(usages: Fields[] = []) {
    for (const usage of usages) {
      for (const kind of countKinds) this[kind] = Math.max(this[kind], ...countNames[kind].map(name => integerOf(usage[name], Math.ceil)))
    }
  }

  get isEmpty(): boolean {
    return countKinds.every(kind => this[kind] === 0)
  }

  /** Includes cached tokens. Anthropic reports them separately, while OpenAI's prompt_tokens has them already. */
  get promptTokens(): number {
    if (this.prompt > 0 && this.total > 0) return this.prompt
    return (this.prompt || this.input) + this.cacheWritten + this.cacheRead
  }

  /** Includes reasoning, which some servers count only in the total. */
  get outputTokens(): number {
    return Math.max(this.output, this.total - this.promptTokens)
  }

  /**
   * Takes the numbers of a later report, but never a zero. The prompt may shrink, because some
   * servers begin with an estimate, or move tokens to the cache's share later.
   */
  update(later: Counts): void {
    const output = Math.max(this.output, later.output)
    // The same prompt may be divided in another way.
    if (later.promptTokens === this.promptTokens) this.prompt = this.input = this.cacheWritten = this.cacheRead = 0
    for (const kind of countKinds) this[kind] = later[kind] || this[kind]
    this.output = output
  }
}

/** The model calls that Anthropic lists in usage.iterations. */
export interface Iterations {
  tokens: number
  /** The list has more than compactions, so it includes the usage's own numbers. */
  hasMessage: boolean
}

export interface ModelEvent {
  id: string
  /** It begins or ends a model call. */
  isFirst: boolean
  isLast: boolean
  isMessageStart: boolean
  isError: boolean
  report: Counts
  iterations: Iterations
  /** The tokens of images, which OpenAI reports apart from the usage. */
  images: number
  /** It has the member `choices`, even if that is empty. */
  isChunk: boolean
  /** The server is llama.cpp. */
  hasTimings: boolean
  /** The highest index of its choices plus 1, or 0 if it has none. */
  choices: number
  /** How many choices end here, and how many of those reached the maximum length. */
  finished: number
  cutOff: number
  hasOutput: boolean
  /** The size of its output, unless that is audio. */
  textBytes: number
}

const lastTypes = new Set(['message_stop', 'response.completed', 'response.incomplete', 'response.failed'])

export function eventOf(value: unknown): ModelEvent {
  const event = fieldsOf(value)
  const type = stringOf(event.type)
  const [response, message, choices] = [fieldsOf(event.response), fieldsOf(event.message), objectsOf(event.choices)]
  const usages = [event, response, message, fieldsOf(event.x_groq), ...choices].map(holder => holder.usage).filter(isObject)
  const usage = new Counts(usages)
  const reasons = choices.map(choice => stringOf(choice.finish_reason)).filter(reason => reason !== '')
  // llama.cpp has timings even where it has no usage.
  const usesTimings = usage.isEmpty && (choices.length === 0 || reasons.length > 0)
  const images = new Counts([event, response].flatMap(holder => [holder.svg_usage, fieldsOf(holder.tool_usage).image_gen]).filter(isObject))
  const bytes = outputBytes(event)
  return {
    id: stringOf(response.id) || stringOf(message.id) || stringOf(event.id),
    isFirst: type === 'message_start' || type === 'response.created',
    isLast: lastTypes.has(type),
    isMessageStart: type === 'message_start',
    isError: isObject(event.error) || stringOf(event.error) !== '' || type === 'response.failed' || [type, event.object, ...reasons].includes('error'),
    report: usesTimings ? new Counts([fieldsOf(event.timings)]) : usage,
    iterations: iterationsOf(usages),
    images: images.promptTokens + images.outputTokens,
    isChunk: Array.isArray(event.choices),
    hasTimings: isObject(event.timings),
    choices: choices.reduce((most, choice) => Math.max(most, integerOf(choice.index) + 1, 1), 0),
    finished: reasons.length,
    cutOff: reasons.filter(reason => reason === 'length').length,
    hasOutput: bytes > 0,
    textBytes: type.endsWith('audio.delta') ? 0 : bytes,
  }
}

function iterationsOf(usages: Fields[]): Iterations {
  const list = usages.flatMap(usage => objectsOf(usage.iterations))
  const tokens = list.map(iteration => new Counts([iteration])).reduce((sum, counts) => sum + counts.promptTokens + counts.outputTokens, 0)
  return { tokens, hasMessage: list.some(iteration => iteration.type !== 'compaction') }
}

const textNames = new Set(['content', 'text', 'refusal', 'name', 'arguments', 'transcript', 'thinking', 'partial_json', 'delta'])

function outputBytes(event: Fields): number {
  let text = 0
  let reasoning = 0
  for (const field of ['choices', 'delta', 'content']) {
    walk(event[field], field, ({ value, name, parent }) => {
      if (typeof value !== 'string' || parent?.name === 'reasoning_details') return // those repeat the reasoning
      if (textNames.has(name)) text += Buffer.byteLength(value)
      // Some servers send the same text in both.
      else if (name === 'reasoning' || name === 'reasoning_content') reasoning = Math.max(reasoning, Buffer.byteLength(value))
    })
  }
  return text + reasoning
}

/**
 * Tells a whole answer from an event of a stream by its form. Returns undefined if the form is
 * unknown. `stream` says whether the request asks for a stream.
 */
export function formOf(value: unknown, stream: boolean): 'answer' | 'event' | undefined {
  const { object, type, choices, delta, usage } = fieldsOf(value)
  const list = objectsOf(choices)
  // Some servers repeat the message so far next to each delta.
  if (delta || list.some(choice => choice.delta) || object === 'chat.completion.chunk') return 'event'
  if (object === 'text_completion') return stream ? 'event' : 'answer'
  if (['chat.completion', 'response', 'list'].includes(stringOf(object)) || type === 'message') return 'answer'
  if (list.some(choice => choice.message)) return 'answer'
  if (type !== undefined) return 'event'
  return choices === undefined && isObject(usage) ? 'answer' : undefined
}
