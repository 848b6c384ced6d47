// A limit on retries, so that they cover a failed node but can't multiply the load on slow ones.

const reserve = 100
const tokensPerCall = 0.5 // one failed node of three needs a third

/**
 * A token bucket that calls fill and retries drain. It has room for the reserve, and for one more token for each call in
 * flight. With a fixed size, the tokens of a burst would overflow before the calls that went to a hung node need them.
 */
export class RetryBudget {
  private tokens = reserve
  private inFlight = 0

  /** Adds the share of one check or acquisition, which is in flight until {@link end}. */
  begin(): void {
    this.inFlight++
    this.tokens += tokensPerCall
  }

  end(): void {
    this.inFlight--
    this.tokens = Math.min(this.tokens, reserve + this.inFlight)
  }

  get hasToken(): boolean {
    return this.tokens >= 1
  }

  take(): void {
    this.tokens--
  }
}
