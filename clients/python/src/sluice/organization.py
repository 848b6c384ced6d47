"""Converts the organization objects of a lookup endpoint to messages, with the same leniency as a node."""

import math
import re
from collections.abc import Mapping
from decimal import Decimal
from uuid import UUID

from .decision import MAX_COST, check_text
from .errors import SluiceError
from .v1 import usage_pb2 as pb

#: An organization's ID, or the dict that your lookup endpoint returns for it, as {"id": 17, "tier": "pro"}.
type Organization = str | int | UUID | Mapping[str, object]

_MAX_ID = 200
_MAX_NAME = 200  # characters; nodes keep no more
_MAX_TIER = 64
_MAX_LIMITS = 256
_MAX_DAY = 31
_MAX_QUOTA_LIMITS = 65  # requests, and the most meters that a tier can have


def id_of(organization: Organization) -> str:
    """Returns the ID as text, or "" if there is no valid one."""
    try:
        return _text("/id", _fields(organization).get("id"), _MAX_ID)
    except SluiceError:
        return ""


def to_message(organization: Organization, pointer: str) -> pb.Organization:
    """Raises SluiceError for what can't be encoded or is oversized, because that would fail the whole request.

    The nodes check the rest. `pointer` is the organization's JSON pointer, for errors.
    """
    fields = _fields(organization)
    message = pb.Organization(
        id=_text(f"{pointer}/id", fields.get("id"), _MAX_ID),
        tier=_text(f"{pointer}/tier", fields.get("tier"), _MAX_TIER),
        limits=_text(f"{pointer}/limits", fields.get("limits"), _MAX_LIMITS),
        renews_on=_day(f"{pointer}/renews_on", fields.get("renews_on")),
        quota=_quota(f"{pointer}/quota", fields.get("quota")),
        status=_status(f"{pointer}/status", fields.get("status")),
        name=_name(f"{pointer}/name", fields.get("name")),
    )
    if not message.id:
        raise SluiceError(f"{pointer}/id: is required")
    return message


def _fields(organization: Organization) -> Mapping[str, object]:
    return organization if isinstance(organization, Mapping) else {"id": organization}


def _is_empty(value: object) -> bool:
    """Reports whether a lookup treats the value as absent. 0 is not, because it can be an ID."""
    return value is None or value is False or isinstance(value, (str, list, tuple, dict)) and not value


def _text(pointer: str, value: object, most: int) -> str:
    if _is_empty(value):
        return ""
    if isinstance(value, (int, Decimal, UUID)) and value is not True:
        value = str(value)
    if not isinstance(value, str):
        raise SluiceError(f"{pointer}: is of type {type(value).__name__}, must be text or a whole number")
    check_text(pointer, value, most)
    return value


def _name(pointer: str, value: object) -> str:
    return _text(pointer, value[:_MAX_NAME] if isinstance(value, str) else value, 4 * _MAX_NAME)


def _status(pointer: str, value: object) -> str:
    """False and other empty values may mean "not active", so they don't count as absent."""
    if value is not None and not isinstance(value, str):
        raise SluiceError(f"{pointer}: must be active, suspended or revoked")
    return _text(pointer, value, _MAX_TIER)


def _day(pointer: str, value: object) -> int:
    if _is_empty(value):
        return 0
    day = _whole_number(value, 0, _MAX_DAY)
    if day is None:
        raise SluiceError(f"{pointer}: must be a day of the month, from 1 to 31", "validation_error")
    return day


def _quota(pointer: str, value: object) -> dict[str, int]:
    if _is_empty(value):
        return {}
    if not isinstance(value, Mapping):
        raise SluiceError(f'{pointer}: must have monthly limits by name, as {{"requests": 150000}}')
    quota = {}
    for name, given in value.items():
        if _is_empty(given):
            continue
        if not isinstance(name, str) or not re.fullmatch("[a-z][a-z0-9-]{0,31}", name):
            raise SluiceError(f"{pointer}: each name must be requests or the name of a meter", "validation_error")
        limit = _whole_number(given, 0, math.inf)
        if limit is None:
            raise SluiceError(f"{pointer}/{name}: must be a whole number from 1 to {MAX_COST:,}", "validation_error")
        quota[name] = min(max(limit, 1), MAX_COST)
    if len(quota) > _MAX_QUOTA_LIMITS:
        raise SluiceError(f"{pointer}: has {len(quota)} limits, may have {_MAX_QUOTA_LIMITS}", "validation_error")
    return quota


def _whole_number(value: object, least: int, most: float) -> int | None:
    """Database drivers return a number as 7, 7.0, Decimal(7) or "07". Returns None for anything else."""
    if value is True or not isinstance(value, (int, float, Decimal, str)):
        return None
    try:
        number = float(value)
    except ValueError, OverflowError:
        return None
    return int(number) if number.is_integer() and least <= number <= most else None
