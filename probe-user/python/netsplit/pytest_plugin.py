"""The fixture `netsplit`."""

import os
import shlex
import sys
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, suppress
from typing import Any

import pytest

from .connection import VARIABLE, Connection, SandboxError
from .sandbox import Sandbox

_SANDBOX = pytest.StashKey[Sandbox]()


@pytest.fixture
def netsplit(request: pytest.FixtureRequest) -> Iterator[Sandbox]:
    """The sandbox of this test. Afterwards, all cuts end, and the test's nodes are killed and removed."""
    if not os.environ.get(VARIABLE):
        pytest.fail("this test needs a sandbox; run `netsplit sandbox -- pytest`", pytrace=False)
    with Sandbox() as sandbox:
        request.node.stash[_SANDBOX] = sandbox
        yield sandbox


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any, None]:
    """Adds the servers that no other node reaches to the report of a failed test."""
    report = (yield).get_result()
    sandbox = item.stash.get(_SANDBOX, None)
    if sandbox and report.failed and call.when != "teardown":
        with suppress(SandboxError):
            if servers := sandbox.unreachable():
                report.sections.append(("netsplit", "\n".join(servers)))


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_setupnodes(specs: Sequence[Any]) -> None:
    """Gives each worker of `pytest -n` a sandbox of its own, so that their tests can use the same names and ports."""
    if not os.environ.get(VARIABLE):
        return
    with closing(Connection()) as connection:
        program = connection.request("describe")["program"]
    for spec in specs:
        if spec.popen:
            python = spec.python or shlex.quote(sys.executable)
            spec.python = f"{shlex.quote(program)} sandbox -- {python}"
