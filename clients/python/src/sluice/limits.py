"""A storage for the library `limits`, in which Flask-Limiter and slowapi keep their counts.

The import of this module adds the scheme sluice://, as `limits` looks for no plugins.
"""

import hashlib
import logging
import re
import time
from typing import Any, NoReturn

import grpc
from google.protobuf.wrappers_pb2 import StringValue
from limits import parse
from limits.storage import MovingWindowSupport, Storage

from .client import SyncSluice
from .credentials import TLS, Credentials, Path
from .decision import Decision
from .errors import SluiceError, Undecided, from_call, undecided

log = logging.getLogger("sluice")

_OPTIONS = ("timeout", "fail", "tls", "token_file", "target_only")


class SluiceStorage(Storage, MovingWindowSupport):
    """Moving windows in the nodes of a URI such as sluice://a:7070,b:7070. Each call brings its limit.

    The options are those of SyncSluice. Only `clear` needs `admin`, the operators' address of a node.
    """

    STORAGE_SCHEME = ["sluice"]

    def __init__(
        self,
        uri: str,
        wrap_exceptions: bool = False,
        *,
        admin: str = "",
        admin_tls: TLS | None = None,
        admin_token_file: Path | None = None,
        **options: Any,
    ) -> None:
        super().__init__(uri, wrap_exceptions=wrap_exceptions)
        if unknown := ", ".join(sorted(options.keys() - set(_OPTIONS))):
            raise TypeError(f"storage_options: remove {unknown}; Sluice has {', '.join(_OPTIONS)}")
        self._limiter = SyncSluice(uri.partition("://")[2].rstrip("/"), **options)
        self._admin = admin
        self._admin_credentials = Credentials(admin_tls, admin_token_file)

    @property
    def base_exceptions(self) -> type[Exception]:
        return SluiceError

    def acquire_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        return amount == 0 or amount <= limit and self._decide(key, limit, expiry, amount).allowed

    def get_moving_window(self, key: str, limit: int, expiry: int) -> tuple[float, int]:
        """Returns when the oldest unit was counted, or else the present time, and how many are counted."""
        decision = self._decide(key, limit, expiry, 0) if limit > 0 else Decision(allowed=False)
        used = decision.limit - decision.remaining
        return time.time() + (decision.reset - expiry if used else 0), used

    def get(self, key: str) -> int:
        item = parse("{}/{} {}".format(*key.split("/")[-3:]))  # each key ends with its limit, as in /10/1/minute
        return self.get_moving_window(key, item.amount, item.get_expiry())[1]

    def check(self) -> bool:
        try:
            return self._decide("LIMITER/check", 1, 1, 0).decided
        except SluiceError:
            return False

    def clear(self, key: str) -> None:
        if not self._admin:
            raise NotImplementedError('only operators may clear a count: set the storage option admin="HOST:7090"')
        self._admin_credentials.refresh()
        request = StringValue(value=_name(key)).SerializeToString()  # the same bytes as a ResetRequest
        with self._admin_credentials.channel(self._admin, [("grpc.enable_http_proxy", 0)]) as channel:
            reset: Any = channel.unary_unary("/sluice.admin.v1.AdminService/Reset")
            try:
                reset(request, timeout=5, metadata=self._admin_credentials.metadata(""))
            except grpc.RpcError as error:
                cause = from_call(error)[0]
                problem = f"admin={self._admin!r}, which must be the operators' address of a node: {cause}"
                raise type(cause)(problem, cause.code, cause.status) from None
        denials = self._limiter._engines.get().denials
        denials.forget(denials.hash(_name(key)))

    def reset(self) -> NoReturn:
        raise NotImplementedError("nodes do not forget all keys at once: clear single ones, or use memory:// in tests")

    def incr(self, *args: Any, **kwargs: Any) -> NoReturn:
        problem = 'Sluice has only moving windows: set the strategy to "moving-window"'
        log.error(problem)  # as in _decide
        raise NotImplementedError(problem)

    get_expiry = incr

    def _decide(self, key: str, limit: int, expiry: int, cost: int) -> Decision:
        """Raises SluiceError for a denial that the limit is not the cause of, which would become a 429."""
        window = f"{limit}/{expiry}s"
        try:
            decision = self._limiter.check(_name(key), tier=f"={window}", cost=cost)
            if decision.reason == "key_unknown":
                raise SluiceError("the policy refuses the keys of this storage: use nodes without require_known_keys")
            if decision.reason == "table_full":
                raise undecided("the node holds as many keys as it may")
            if decision.reason == "lookup_pending":
                raise SluiceError("nodes look up the keys of this storage: exclude them with key_lookup.prefixes")
        except Undecided:
            raise
        except SluiceError as error:
            written = re.search(r"/(\d+)/(\d+)/([a-z]+)$", key)  # as in get
            name = written.expand(r"\1 per \2 \3") if written else window
            problem = f"the limiter rejected a call with the limit {name}: {error}"
            log.error(problem)  # a fallback to memory would hide the cause
            raise SluiceError(problem, error.code, error.status) from None
        return decision


def _name(key: str) -> str:
    """Returns the key, or its hash if nodes would not take it."""
    raw = key.encode(errors="surrogatepass")
    return key if len(raw) <= 256 and key.isprintable() else hashlib.sha256(raw).hexdigest()
