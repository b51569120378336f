"""These tests run in a sandbox, as root and as an ordinary user: `cargo xtask test --test sandbox::`."""

import json
import subprocess
import sys
import time
from pathlib import Path

import pytest

PORTS = {"a": 7001, "b": 7002, "c": 7003, "d": 7004, "e": 7005}


class Peer:
    """Calls the functions of `peer.py` in a node."""

    def __init__(self, netsplit, name, port=None):
        self.port = port or PORTS[name]
        command = [sys.executable, "-S", Path(__file__).with_name("peer.py"), self.port]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True, "bufsize": 1}
        self.process = netsplit.start(name, command, ports=[self.port], **pipes)

    def begin(self, expression):
        print(expression, file=self.process.stdin)

    def result(self):
        return json.loads(self.process.stdout.readline())

    def __call__(self, expression):
        self.begin(expression)
        return self.result()


def start(netsplit, names):
    peers = {name: Peer(netsplit, name) for name in names}
    for peer in peers.values():
        peer("PORT")
    return peers


def until(condition, seconds=20):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


@pytest.fixture
def three(netsplit):
    return start(netsplit, "abc")


@pytest.fixture
def five(netsplit):
    return start(netsplit, "abcde")
