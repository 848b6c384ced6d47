"""SipHash-2-4, by which nodes assign keys to partitions.

One hash takes Python as long as the rest of a check. So `siphash_all` puts the words of many hashes side by side in
large integers, and all of them take little longer than one.
"""

import struct
from collections.abc import Sequence


def siphash(k0: int, k1: int, message: bytes) -> int:
    """Returns the 64-bit hash of a message, for a key that is given as two halves."""
    return _hash(k0, k1, 1, _words_of(message))


def siphash_all(k0: int, k1: int, messages: Sequence[bytes]) -> list[int]:
    """Returns the hash of each message."""
    by_length: dict[int, list[int]] = {}
    for index, message in enumerate(messages):
        by_length.setdefault(len(message) // 8, []).append(index)
    hashes = [0] * len(messages)
    for indexes in by_length.values():
        layout = struct.Struct("<" + "Q8x" * len(indexes))
        ones = int.from_bytes(layout.pack(*[1] * len(indexes)), "little")
        columns = zip(*[_words_of(messages[index]) for index in indexes])
        result = _hash(k0, k1, ones, [int.from_bytes(layout.pack(*column), "little") for column in columns])
        for index, value in zip(indexes, layout.unpack(result.to_bytes(layout.size, "little"))):
            hashes[index] = value
    return hashes


def _words_of(message: bytes) -> Sequence[int]:
    size = len(message)
    return struct.unpack(f"<{size // 8 + 1}Q", b"%s%c" % (message.ljust(size | 7, b"\0"), size % 256))


def _hash(k0: int, k1: int, ones: int, words: Sequence[int]) -> int:
    """`ones` has a 1 in the place of each hash. 64 zeros follow each place, and take what is pushed out of it."""
    mask = ones * (2**64 - 1)
    v0, v1 = ones * (k0 ^ 0x736F6D6570736575), ones * (k1 ^ 0x646F72616E646F6D)
    v2, v3 = ones * (k0 ^ 0x6C7967656E657261), ones * (k1 ^ 0x7465646279746573)
    for word in words:
        v0, v1, v2, v3 = _two_rounds(mask, v0, v1, v2, v3 ^ word)
        v0 ^= word
    v0, v1, v2, v3 = _two_rounds(mask, *_two_rounds(mask, v0, v1, v2 ^ ones * 0xFF, v3))
    return v0 ^ v1 ^ v2 ^ v3


def _two_rounds(mask: int, v0: int, v1: int, v2: int, v3: int) -> tuple[int, int, int, int]:
    for _ in (1, 2):
        v0 = (v0 + v1) & mask
        v2 = v2 + v3
        v1 = ((v1 << 13 | v1 >> 51) ^ v0) & mask
        v3 = ((v3 << 16 | v3 >> 48) ^ v2) & mask
        v0 = (((v0 << 32 | v0 >> 32) & mask) + v3) & mask
        v2 = (v2 + v1) & mask
        v3 = ((v3 << 21 | v3 >> 43) ^ v0) & mask
        v1 = ((v1 << 17 | v1 >> 47) ^ v2) & mask
        v2 = (v2 << 32 | v2 >> 32) & mask
    return v0, v1, v2, v3
