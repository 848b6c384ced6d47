// SipHash-2-4, by which nodes assign keys to partitions. Each 64-bit word is kept as two 32-bit halves, as BigInt is slow.

/** The state: the lower and the upper half of v0, then those of v1, v2 and v3. */
const v = new Int32Array(8)
const [v0, v1, v2, v3] = [0, 2, 4, 6]
const initial = Int32Array.of(0x70736575, 0x736f6d65, 0x6e646f6d, 0x646f7261, 0x6e657261, 0x6c796765, 0x79746573, 0x74656462)

/** Has room for the longest key and its padding. */
const message = Buffer.alloc(256 + 8)

export interface Hash {
  low: number
  high: number
}

/** Returns the hash of a text of up to 256 bytes. `key` has the four 32-bit words of the hash key, the lowest first. */
export function siphash(key: Int32Array, text: string): Hash {
  for (let i = 0; i < 8; i++) v[i] = initial[i]! ^ key[i % 4]!
  const length = message.write(text, 0, 256)
  const last = length | 7
  for (let i = length; i < last; i++) message[i] = 0
  message[last] = length
  for (let i = 0; i < last; i += 8) {
    const low = message.readInt32LE(i)
    const high = message.readInt32LE(i + 4)
    xor(v3, low, high)
    rounds(2)
    xor(v0, low, high)
  }
  xor(v2, 0xff, 0)
  rounds(4)
  return { low: (v[0]! ^ v[2]! ^ v[4]! ^ v[6]!) >>> 0, high: (v[1]! ^ v[3]! ^ v[5]! ^ v[7]!) >>> 0 }
}

/** Returns a hash modulo a number of up to 65,536. */
export function remainderOf({ low, high }: Hash, divisor: number): number {
  return ((high % divisor) * 2 ** 32 + low) % divisor
}

function rounds(count: number): void {
  for (let i = 0; i < count; i++) {
    mix(v0, v1, 13)
    swapHalves(v0)
    mix(v2, v3, 16)
    mix(v0, v3, 21)
    mix(v2, v1, 17)
    swapHalves(v2)
  }
}

/** a += b; b = (b rotated left by fewer than 32 bits) ^ a */
function mix(a: number, b: number, bits: number): void {
  const low = v[b]!
  const high = v[b + 1]!
  const sumLow = (v[a]! + low) | 0
  const sumHigh = (v[a + 1]! + high + (sumLow >>> 0 < low >>> 0 ? 1 : 0)) | 0
  v[a] = sumLow
  v[a + 1] = sumHigh
  v[b] = ((low << bits) | (high >>> (32 - bits))) ^ sumLow
  v[b + 1] = ((high << bits) | (low >>> (32 - bits))) ^ sumHigh
}

function swapHalves(a: number): void {
  const low = v[a]!
  v[a] = v[a + 1]!
  v[a + 1] = low
}

function xor(a: number, low: number, high: number): void {
  v[a] = v[a]! ^ low
  v[a + 1] = v[a + 1]! ^ high
}
