"""No field of a decision gets lost. A Go test of package peer writes the file, and makes sure that it has them all."""

import json
from dataclasses import asdict
from pathlib import Path

import pytest
from google.protobuf.json_format import ParseDict

from sluice.decision import read_decision
from sluice.v1 import rate_limiter_pb2 as pb

DECISIONS = json.loads((Path(__file__).parents[2] / "every-field.json").read_text())

# The client routes calls by the first. Nodes send the others only to sluice gateway.
NOT_FOR_CALLERS = {"partition", "maxBody", "tierMeters", "notACustomer"}


def without_each_field(value, path=""):
    """Yields the path of each field, while that field is removed from value."""
    for name, part in list(value.items() if isinstance(value, dict) else enumerate(value)):
        if name in NOT_FOR_CALLERS:
            continue
        if isinstance(part, (dict, list)):
            yield from without_each_field(part, f"{path}/{name}")
        else:
            del value[name]
            yield f"{path}/{name}"
            value[name] = part


def read(fields):
    return {**asdict(read_decision(ParseDict(fields, pb.Decision()))), "at": None}


@pytest.mark.parametrize("name", DECISIONS)
def test_every_field_reaches_the_caller(name):
    fields = DECISIONS[name]
    whole = read(fields)
    assert [path for path in without_each_field(fields) if read(fields) == whole] == []
