"""Partition a test's own processes, without root.

Run the tests with `netsplit sandbox -- pytest`, and ask for the fixture `netsplit`. It is a `Sandbox`.
"""

from .connection import SandboxError
from .sandbox import Sandbox

__all__ = ["Sandbox", "SandboxError"]
