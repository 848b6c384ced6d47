// Splits the bytes of a model's responses into JSON documents and server-sent events.
import { maxJSONLength } from './estimate.js'

export interface BodyListener {
  /** Gets the text of a JSON object or array, which is cut off if it is too long. */
  document(text: string): void
  /** Gets the data of a server-sent event. */
  event(data: string, isError: boolean): void
}

/**
 * A line that starts with a bracket between events begins a document, which lasts until the bracket
 * is closed. All other lines belong to events. So documents and streams may follow each other.
 */
export class BodyParser {
  /** Whether a line has come that is neither JSON nor part of an event. */
  isUnreadable = false

  private readonly decoder = new TextDecoder()
  /** The document or line so far. Empty between them. */
  private pending = ''
  private afterCR = false

  private depth = 0
  private inString = false
  private escaped = false

  private data = ''
  private isError = false

  constructor(private readonly listener: BodyListener) {}

  write(bytes: Uint8Array | string): void {
    const text = typeof bytes === 'string' ? bytes : this.decoder.decode(bytes, { stream: true })
    for (let at = 0; at < text.length; ) {
      const startsDocument = this.pending === '' && this.data === '' && '{['.includes(text[at]!)
      at = this.depth > 0 || startsDocument ? this.readDocument(text, at) : this.readLine(text, at)
    }
  }

  /** Passes on a last event that lacks its empty line. Returns the beginning of an unfinished document, or ''. */
  end(): string {
    if (this.depth > 0) return this.takePending()
    this.addLine(this.takePending())
    this.addLine('')
    return ''
  }

  /** Reads to the end of the document or of the text, and returns that position. */
  private readDocument(text: string, start: number): number {
    let at = start
    do {
      const char = text[at++]
      if (this.escaped) this.escaped = false
      else if (char === '"') this.inString = !this.inString
      else if (this.inString) this.escaped = char === '\\'
      else if (char === '{' || char === '[') this.depth++
      else if (char === '}' || char === ']') this.depth--
    } while (at < text.length && this.depth > 0)
    this.append(text.slice(start, at))
    if (this.depth === 0) this.listener.document(this.takePending())
    return at
  }

  /** Reads to the end of the line or of the text, and returns that position. */
  private readLine(text: string, start: number): number {
    const endsCRLF = this.afterCR && text[start] === '\n'
    this.afterCR = false
    const isIndent = this.pending === '' && (text[start] === ' ' || text[start] === '\t')
    if (endsCRLF || isIndent) return start + 1
    let at = start
    while (at < text.length && text[at] !== '\n' && text[at] !== '\r') at++
    this.append(text.slice(start, at))
    if (at === text.length) return at
    this.afterCR = text[at] === '\r'
    this.addLine(this.takePending())
    return at + 1
  }

  private addLine(line: string): void {
    if (line.startsWith('data:')) {
      if (this.data.length < maxJSONLength) this.data += line.slice('data:'.length)
    } else if (/^(error:|event:\s*error\s*$)/.test(line)) {
      this.isError = true
    } else if (line === '' && (this.data !== '' || this.isError)) {
      this.listener.event(this.data.trim(), this.isError)
      this.data = ''
      this.isError = false
    } else {
      this.isUnreadable ||= !/^($|(event|id|retry)?:)/.test(line)
    }
  }

  private append(text: string): void {
    if (this.pending.length < maxJSONLength) this.pending += text
  }

  private takePending(): string {
    const text = this.pending
    this.pending = ''
    return text
  }
}
