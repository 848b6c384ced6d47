"""What all Python applications of the suite do."""

import os
from pathlib import Path
from typing import Any

OPTIONS: dict[str, Any] = {"timeout": 10, "fail": os.environ.get("FAIL", "closed")}
TTL = 6


def has_ended(key: str) -> bool:
    """Tells the test that the key's run has begun, and reports whether the test has ended it."""
    folder = Path(os.environ["FOLDER"])
    (folder / f"{key}.began").touch()
    return (folder / f"{key}.end").exists()
