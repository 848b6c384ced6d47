"""TLS and the token, from files that may be replaced while the program runs."""

import os
import re
import time
from dataclasses import dataclass

import grpc

from .host import opening_channel

type Path = str | os.PathLike[str]

#: A request id that nodes and the API contract accept.
REQUEST_ID = re.compile(r"[A-Za-z0-9._-]{1,128}")

# How often the files are looked at, in seconds.
_LOOK_EVERY = 1.0


@dataclass(frozen=True)
class TLS:
    """Files in PEM format for encrypted connections."""

    #: The authorities of the nodes' certificates. None: those that gRPC comes with.
    ca: Path | None = None
    #: This client's certificate and its private key, if nodes ask for one.
    cert: Path | None = None
    key: Path | None = None
    #: The name in the nodes' certificates, if it is not that of their address.
    name: str = ""


class Credentials:
    """What a client shows to the nodes. Errors of the constructor name the file that cannot be read."""

    def __init__(self, tls: TLS | None, token_file: Path | None) -> None:
        if tls is not None and (tls.cert is None) != (tls.key is None):
            raise ValueError("TLS: cert or key is missing: set both or neither")
        self.tls = tls
        self._token_file = token_file
        self._files = [f for f in (tls.ca, tls.cert, tls.key) if f is not None] if tls else []
        self._look_at = time.monotonic() + _LOOK_EVERY
        self._pem = [_read(f) for f in self._files]
        self._token = self._read_token()

    def refresh(self) -> bool:
        """Reads the files again, once a second at most. Returns whether connections need the new certificates."""
        if not (self._files or self._token_file) or (now := time.monotonic()) < self._look_at:
            return False
        self._look_at = now + _LOOK_EVERY
        try:
            self._token = self._read_token()
            pem = [_read(f) for f in self._files]
        except OSError, ValueError:  # it is being replaced: what was read last stays good
            return False
        changed, self._pem = pem != self._pem, pem
        return changed

    @opening_channel()
    def channel(self, address: str, options: list[tuple[str, str | int]], name: str = "") -> grpc.Channel:
        """Opens a channel. The certificate must have the name of the TLS options, or else `name`, or else the host."""
        if self.tls is None:
            return grpc.insecure_channel(address, options)
        pem = dict(zip(self._files, self._pem))
        ca, cert, key = (pem[f] if f is not None else None for f in (self.tls.ca, self.tls.cert, self.tls.key))
        if name := self.tls.name or name:
            options = [*options, ("grpc.ssl_target_name_override", name)]
        return grpc.secure_channel(address, grpc.ssl_channel_credentials(ca, key, cert), options)

    def metadata(self, request_id: str) -> list[tuple[str, str]]:
        """Returns the metadata of a call, without a request id that nodes would replace: gRPC may fail on that."""
        metadata = [("authorization", f"Bearer {self._token}")] if self._token else []
        if request_id and is_request_id(request_id):
            metadata.append(("x-request-id", str(request_id)))
        return metadata

    def _read_token(self) -> str:
        """Returns the first token of the file: one is on a line, perhaps in quotes, and # begins a comment."""
        if self._token_file is None:
            return ""
        for line in _read(self._token_file).decode().splitlines():
            token = line.partition(" #")[0].strip().strip("\"'")
            if token and not token.startswith("#"):
                if not (token.isascii() and token.isprintable()):
                    raise ValueError(f"{self._token_file}: the token has characters that are not printable ASCII")
                return token
        raise ValueError(f"{self._token_file}: there is no token")


def is_request_id(value: object) -> bool:
    return bool(value and REQUEST_ID.fullmatch(str(value)))


def _read(file: Path) -> bytes:
    with open(file, "rb") as f:
        return f.read()
