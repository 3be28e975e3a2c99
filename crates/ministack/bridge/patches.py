"""Changes modules of MiniStack as they are imported.

MiniStack imports a service at its first call. Importing all of them at the start would take
seconds, so a finder in `sys.meta_path` applies the patches right after each import.
"""

import collections
import functools
import importlib.abc
import importlib.machinery
import sys
from collections.abc import Callable, Sequence
from types import ModuleType
from typing import Any, TypeVar

Function = TypeVar("Function", bound=Callable[..., Any])


class Patches(importlib.abc.MetaPathFinder):
    """The registered patches. Modules are named without the package, as in `services.s3`."""

    def __init__(self) -> None:
        self._patches: dict[str, list[Callable[[Any], None]]] = collections.defaultdict(list)
        sys.meta_path.insert(0, self)

    def after_import(self, module: str) -> Callable[[Function], Function]:
        """A decorator for a function that is called with the module after its import."""

        def add(patch: Function) -> Function:
            assert f"ministack.{module}" not in sys.modules, "it is too late to patch this module"
            self._patches[f"ministack.{module}"].append(patch)
            return patch

        return add

    def replace(self, module: str, name: str) -> Callable[[Function], Function]:
        """A decorator that replaces a function. The new one gets the original as first argument."""

        def add(new: Function) -> Function:
            @self.after_import(module)
            def patch(imported: ModuleType) -> None:
                setattr(imported, name, functools.partial(new, getattr(imported, name)))

            return new

        return add

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, _target: ModuleType | None = None, /
    ) -> importlib.machinery.ModuleSpec | None:
        if fullname not in self._patches:
            return None
        spec: Any = importlib.machinery.PathFinder.find_spec(fullname, path)
        execute = spec.loader.exec_module

        def execute_and_patch(module: ModuleType) -> None:
            execute(module)
            for patch in self._patches[fullname]:
                patch(module)

        spec.loader.exec_module = execute_and_patch
        found: importlib.machinery.ModuleSpec = spec
        return found


def service(name: str) -> Any:
    """A service of MiniStack, with its patches."""
    return importlib.import_module(f"ministack.services.{name}")


def imported_service(name: str) -> Any:
    """A service of MiniStack, or `None` if it has not been imported yet."""
    return service(name) if f"ministack.services.{name}" in sys.modules else None
