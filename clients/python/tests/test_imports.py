"""The package's modules import each other in one direction only."""

import ast
import importlib
from graphlib import TopologicalSorter
from pathlib import Path

import pytest

import sluice


def imports_of(path: Path) -> set[str]:
    """Returns the package's modules that a file imports, also inside functions or only for type checks."""
    names: set[str] = set()
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            names.update(alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            module = ".".join(filter(None, ["sluice" if node.level else "", node.module]))
            names.update([module, *(f"{module}.{alias.name}" for alias in node.names)])
    return {name.partition(".")[2] or "__init__" for name in names if name.partition(".")[0] == "sluice"}


def test_there_is_no_import_cycle() -> None:
    graph = {path.stem: imports_of(path) for path in Path(sluice.__file__).parent.glob("*.py")}
    assert "errors" in graph["contract"]
    TopologicalSorter(graph).prepare()  # raises CycleError, which names the modules


@pytest.mark.parametrize(
    "name", ["decision.Decision", "decision.Meter", "decision.Window", "contract.rate_limit_headers"]
)
def test_moved_names_can_be_imported_from_their_released_place(name: str) -> None:
    module, _, attribute = name.partition(".")
    assert hasattr(importlib.import_module(f"sluice.{module}"), attribute)
