"""Sluice, a distributed rate limiter, for Python: asks its nodes whether a request or a job may begin."""

from .asgi import SluiceMiddleware
from .asgi_usage import UsageMiddleware
from .client import Sluice, SyncSluice
from .contract import Refusal, bearer, refusal
from .credentials import TLS
from .decision import Decision, Key, Meter, Refill, Window, WouldDeny
from .errors import AlreadyRunning, LimitReached, Overloaded, SluiceError, Undecided
from .fake import FakeSluice, FakeSyncSluice
from .held import Lease, SyncLease
from .organization import Organization
from .organization_usage import OrganizationUsage, UsageResult, WindowUsage
from .usage import Usage, reserve_usage
from .wsgi import SluiceWSGI

__all__ = [
    "TLS",
    "AlreadyRunning",
    "Decision",
    "FakeSluice",
    "FakeSyncSluice",
    "Key",
    "Lease",
    "LimitReached",
    "Meter",
    "Organization",
    "OrganizationUsage",
    "Overloaded",
    "Refill",
    "Refusal",
    "Sluice",
    "SluiceError",
    "SluiceMiddleware",
    "SluiceWSGI",
    "SyncLease",
    "SyncSluice",
    "Undecided",
    "Usage",
    "UsageMiddleware",
    "UsageResult",
    "Window",
    "WindowUsage",
    "WouldDeny",
    "bearer",
    "refusal",
    "reserve_usage",
]
