"""Redis with Sentinel on 127.0.0.1. Run it with `netsplit sandbox -- pytest test_sentinel.py`."""

import subprocess
import time

import pytest

REDIS = {"a": 7001, "b": 7002, "c": 7003}
SENTINEL = {"a": 27001, "b": 27002, "c": 27003}


def redis(port, *words):
    command = ["redis-cli", "-p", str(port), *words]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout.split()


def until(condition):
    deadline = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.1)


@pytest.fixture
def servers(netsplit, tmp_path):
    for name, port in REDIS.items():
        follows = [] if name == "a" else ["--replicaof", "127.0.0.1", REDIS["a"]]
        options = ["--port", port, "--dbfilename", f"{name}.rdb", "--repl-diskless-sync-delay", 0, *follows]
        netsplit.start(name, ["redis-server", *options], ports=[port], cwd=tmp_path)
    until(lambda: all("master_link_status:up" in redis(REDIS[name], "info") for name in "bc"))


@pytest.fixture
def sentinels(netsplit, servers, tmp_path):
    for name, port in SENTINEL.items():
        settings = ["monitor main 127.0.0.1 7001 2", "down-after-milliseconds main 2000", "failover-timeout main 5000"]
        configuration = tmp_path / f"{name}.conf"
        configuration.write_text(f"port {port}\n" + "".join(f"sentinel {line}\n" for line in settings))
        netsplit.start(name, ["redis-sentinel", configuration], ports=[port], cwd=tmp_path)
    is_complete = "master0:name=main,status=ok,address=127.0.0.1:7001,slaves=2,sentinels=3"
    until(lambda: all(is_complete in redis(port, "info") for port in SENTINEL.values()))


def test_an_isolated_primary_loses_the_writes_that_it_acknowledges(netsplit, sentinels):
    netsplit.partition("isolate", "a")
    assert redis(REDIS["a"], "set", "order", "1") == ["OK"]
    until(lambda: "role:master" in redis(REDIS["b"], "info") + redis(REDIS["c"], "info"))
    assert netsplit.hits() > 0

    netsplit.heal()
    until(lambda: "master_link_status:up" in redis(REDIS["a"], "info"))
    assert redis(REDIS["a"], "exists", "order") == ["0"]


def test_who_reaches_whom(netsplit, servers):
    def reaches(client, server):
        command = ["redis-cli", "-p", REDIS[server], "ping"]
        try:
            return netsplit.run(client, command, capture_output=True, timeout=3).stdout == b"PONG\n"
        except subprocess.TimeoutExpired:
            return False

    netsplit.partition("bridge", "a", "b", "c", action="reject")
    assert [reaches("a", "b"), reaches("b", "c"), reaches("a", "c"), reaches("c", "a")] == [True, True, False, False]
    # The packets of b reach c, but TCP also needs the answers.
    netsplit.partition("one-way", "c", "b")
    assert [reaches("a", "c"), reaches("c", "b"), reaches("b", "c")] == [True, False, False]
