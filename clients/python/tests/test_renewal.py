"""When a lease is tried again while the limiter fails."""

from types import SimpleNamespace

import pytest

from sluice import leases
from sluice.errors import undecided


def test_a_lease_is_tried_in_the_last_second_of_its_30(monkeypatch: pytest.MonkeyPatch) -> None:
    for _ in range(100):
        slot = leases.Slot("id", "run", ttl=30, expires=30, due=10)
        monkeypatch.setattr(leases, "time", SimpleNamespace(monotonic=lambda slot=slot: slot.due))
        tries = []
        while slot.due < slot.expires:
            tries.append(slot.due)
            slot.failed(undecided("no node answers"))
        assert tries[-1] >= 29 and len(tries) <= 12, tries
