// Certificates and tokens, which come from files and are read again when these change.
import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { checkServerIdentity } from 'node:tls'
import { credentials, type ChannelCredentials, type ChannelOptions } from '@grpc/grpc-js'
import { firstToken, type TLSFiles } from './options.js'

/** How often the files are looked at. */
const readEveryMs = 5000

export class Credentials {
  private files: { tls: (Buffer | null)[]; token: string }
  private timer: NodeJS.Timeout | undefined

  /** Throws an error that names the file if one cannot be read. */
  constructor(
    private readonly tls?: TLSFiles,
    private readonly tokenFile?: string,
  ) {
    this.files = this.read()
  }

  /** Calls back whenever the certificates have changed, until close is called. */
  onChange(callback: () => void): void {
    if (!this.tls && !this.tokenFile) return
    this.timer = setInterval(() => {
      const before = this.files
      try {
        this.files = this.read()
        this.channel('')
      } catch {
        this.files = before // a file is being replaced, or its new content is wrong
        return
      }
      if (String(this.files.tls) !== String(before.tls)) callback()
    }, readEveryMs)
  }

  close(): void {
    clearInterval(this.timer)
  }

  private read(): Credentials['files'] {
    const file = (path: string | undefined) => (path ? readFileSync(path) : null)
    return {
      tls: [file(this.tls?.ca), file(this.tls?.key), file(this.tls?.cert)],
      token: this.tokenFile ? firstToken(readFileSync(this.tokenFile, 'utf8')) : '',
    }
  }

  get usesTLS(): boolean {
    return this.tls !== undefined
  }

  /** Returns the credentials and options for a new connection. Its certificate must have `tls.name`, or else this host. */
  channel(host: string): [ChannelCredentials, ChannelOptions] {
    if (!this.tls) return [credentials.createInsecure(), {}]
    const [ca, key, cert] = this.files.tls
    const name = this.tls.name ?? host
    // grpc always sends a server name, and Node.js rejects an IP address there.
    const options = { 'grpc.ssl_target_name_override': isIP(name) ? 'sluice.invalid' : name }
    return [credentials.createSsl(ca, key, cert, { checkServerIdentity: (_, peer) => checkServerIdentity(name, peer) }), options]
  }

  token(): string {
    return this.files.token
  }
}
