// Estimates the tokens of a request to OpenAI's or Anthropic's API. The clients for Go and Python
// give the same results: see clients/usage-cases.json.
import { fieldsOf, integerOf, isObject, isTrue, objectsOf, parse, stringOf, walk, type Fields, type Member } from './json.js'
import { maxCost } from './options.js'

const bytesPerToken = 4
const fileTokens = 1000
const fileBytes = fileTokens * bytesPerToken
/** The tokens of an answer whose length the request leaves open. */
const defaultAnswer = 1000
/** JSON that is longer than this is not parsed. */
export const maxJSONLength = 32 << 20

/** What a request says about its tokens. */
export interface Estimate {
  /** The tokens of the prompt. */
  prompt: number
  /** The part of `prompt` that is certain. The rest is text that the model may skip, or a guess for a body that is not a JSON object. */
  knownPrompt: number
  /** How many answers it asks for, over all of its prompts. */
  answers: number
  /** The most tokens that each answer may have. */
  answerLength: number
  /** How many answers the client gets for each prompt. */
  perPrompt: number
  stream: boolean
  /** The model goes on after the response, so the response has no usage. */
  deferred: boolean
}

export function tokensOf(textBytes: number): number {
  return Math.ceil(textBytes / bytesPerToken)
}

/** Estimates a request from its body, which may be parsed or not, and the path of its URL. */
export function estimateOf(body: unknown, path = ''): Estimate {
  const parsed = parseBody(body)
  const request = fieldsOf(parsed)
  const segments = plainSegments(path)
  const bytes = promptBytes(request)
  const longest = longestAnswer(request)
  const perPrompt = Math.max(integerOf(request.n), integerOf(request.n_cmpl), 1)
  const answers = countPrompts(request.prompt) * Math.max(perPrompt, integerOf(request.best_of))
  const isBatch = segments.at(-1) === 'batches' && (['v1', 'messages'].includes(segments.at(-2) ?? '') || 'input_file_id' in request || 'requests' in request)
  return {
    prompt: isObject(parsed) ? Math.min(tokensOf(bytes), maxCost) : fileTokens,
    knownPrompt: Math.min(tokensOf(bytes - optionalBytes(request)), maxCost),
    answers: generates(request, segments.at(-1)) ? Math.min(answers, maxCost) : 0,
    answerLength: longest || defaultAnswer,
    perPrompt,
    stream: isTrue(request.stream),
    deferred: isTrue(request.background) || isTrue(request.deferred) || isBatch,
  }
}

function parseBody(body: unknown): unknown {
  if (typeof body !== 'string' && !(body instanceof Uint8Array)) return body
  if (body.length > maxJSONLength) return undefined
  return parse(typeof body === 'string' ? body : new TextDecoder().decode(body))
}

/** Returns the largest maximum length that the request names, or 0. */
function longestAnswer(request: Fields): number {
  const names = ['max_tokens', 'max_completion_tokens', 'max_output_tokens', 'max_new_tokens', 'n_predict']
  const lengths = names.map(name => integerOf(request[name]))
  return Math.max(...lengths.map(length => (length < 0 ? defaultAnswer : length))) // -1 means no limit
}

/** A list that has token ids is a single prompt. */
function countPrompts(prompt: unknown): number {
  return Array.isArray(prompt) && !prompt.some(element => typeof element === 'number') ? Math.max(prompt.length, 1) : 1
}

/** Splits a path, without the differences that servers may overlook: case, further slashes, and suffixes such as ".json". */
function plainSegments(path: string): string[] {
  const segments = path.toLowerCase().split('/').filter(segment => segment !== '')
  return segments.map(segment => segment.replace(/[.;].*/s, ''))
}

/** Reports whether the response has generated tokens. At an unknown endpoint the model's name identifies embeddings. */
function generates(request: Fields, endpoint = ''): boolean {
  if (['embeddings', 'moderations', 'rerank', 'count_tokens', 'input_tokens'].includes(endpoint)) return false
  if (['completions', 'responses', 'messages'].includes(endpoint)) return true
  return request.input === undefined || longestAnswer(request) > 0 || !/embed/i.test(stringOf(request.model))
}

/** The members of a request that have text and files for the model. */
const contentFields = [
  ...['messages', 'prompt', 'input', 'system', 'instructions', 'suffix', 'prediction'], // OpenAI and Anthropic
  ...['query', 'documents', 'texts', 'inputs', 'content'], // reranking and embeddings
  ...['input_prefix', 'input_suffix', 'input_extra', 'chat_template'], // llama.cpp and vLLM
]
/** The members that the model reads as JSON. */
const schemaFields = ['tools', 'functions', 'response_format', 'output_config', 'output_format', 'text', 'chat_template_kwargs']

const fileNames = new Set([
  ...['image', 'images', 'image_url', 'file_data', 'file_id', 'file_url', 'document_url', 'data', 'result'],
  ...['multimodal_data', 'image_embeds', 'audio_embeds'],
])
const textNames = new Set(['content', 'text', 'prompt', 'system', 'instructions'])
const urlHolders = new Set<unknown>(['image_url', 'audio_url', 'video_url', 'source'])
const opaqueNames = new Set(['signature', 'encrypted_content', 'encrypted_index'])
/** These structure the request, unless they are longer than maxMarkupBytes. */
const markupNames = new Set(['role', 'type', 'id', 'detail', 'media_type'])
const maxMarkupBytes = 64

/** Returns the size of the prompt in bytes of text, so that it is rounded only once. */
function promptBytes(request: Fields): number {
  let bytes = 0
  for (const field of schemaFields) bytes += schemaBytes(request[field], field)
  for (const field of contentFields) {
    walk(request[field], field, member => {
      const isToolInput = member.name === 'input' && member.parent !== undefined
      bytes += isToolInput ? schemaBytes(member.value, member.name) : contentBytes(member)
      return !isToolInput
    })
  }
  return bytes
}

/** Returns the size of what the model may not read: deferred tools, and the messages before a compaction. */
function optionalBytes(request: Fields): number {
  const messages = objectsOf(request.messages)
  const compacted = messages.findLastIndex(message => objectsOf(message.content).some(block => block.type === 'compaction'))
  return promptBytes({ tools: objectsOf(request.tools).filter(tool => tool.defer_loading === true), messages: messages.slice(0, Math.max(compacted, 0)) })
}

/** Reports whether a value is a file in base64, and not in a place where the model reads text. */
function isDataURL(value: string, name: string): boolean {
  return value.startsWith('data:') && value.slice(0, maxMarkupBytes).includes(';base64,') && !textNames.has(name)
}

/** Counts a schema or a tool's input, including the names of its members, which the client chooses. */
function schemaBytes(schema: unknown, field: string): number {
  let bytes = 0
  walk(schema, field, ({ value, name }) => {
    if (typeof value === 'string') bytes += isDataURL(value, name) ? fileBytes : Buffer.byteLength(value)
    else if (typeof value === 'number' || typeof value === 'boolean' || value === null) bytes += bytesPerToken
    else for (const inner of Object.keys(fieldsOf(value))) bytes += Buffer.byteLength(inner)
  })
  return bytes
}

function contentBytes({ value, name, parent }: Member): number {
  if (typeof value === 'number' && !parent) return bytesPerToken // in a list of token ids
  if (typeof value !== 'string') return 0
  if (isDataURL(value, name)) return fileBytes
  const size = Buffer.byteLength(value)
  if (parent?.name === 'source') {
    // Anthropic's source has either a file or plain text in its data.
    if (name === 'type') return 0
    if (name === 'data' && (size === 0 || fieldsOf(parent.value).type === 'text')) return size
  }
  if (fileNames.has(name) || (name === 'url' && urlHolders.has(parent?.name))) return fileBytes
  return opaqueNames.has(name) || (markupNames.has(name) && size <= maxMarkupBytes) ? 0 : size
}
