"""Five members of etcd under 50 random partitions. Run it with `netsplit sandbox -- pytest test_etcd.py`."""

import base64
import json
import os
import random
import time
from urllib.request import ProxyHandler, build_opener

NAMES = ["a", "b", "c", "d", "e"]
CLIENT = {name: 2371 + index for index, name in enumerate(NAMES)}
PEER = {name: 2381 + index for index, name in enumerate(NAMES)}
SEED = int(os.environ.get("SEED", "1"))


def etcd(name, path, timeout, **fields):
    """Returns the member's answer, or None."""
    body = json.dumps({key: base64.b64encode(text.encode()).decode() for key, text in fields.items()}).encode()
    try:
        url = f"http://127.0.0.1:{CLIENT[name]}/v3/kv/{path}"
        with build_opener(ProxyHandler({})).open(url, body, timeout) as answer:
            return json.load(answer)
    except OSError:
        return None


def until(condition):
    deadline = time.monotonic() + 90
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.02)
    return result


def start(netsplit, name, folder):
    client, peer = f"http://127.0.0.1:{CLIENT[name]}", f"http://127.0.0.1:{PEER[name]}"
    cluster = ",".join(f"{other}=http://127.0.0.1:{PEER[other]}" for other in NAMES)
    command = ["etcd", "--name", name, "--initial-cluster", cluster]
    command += ["--listen-client-urls", client, "--advertise-client-urls", client]
    command += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]
    netsplit.start(name, command, ports=[CLIENT[name], PEER[name]], cwd=folder)


def keys_of(name):
    answer = until(lambda: etcd(name, "range", 5, key="k", range_end="l"))
    return {base64.b64decode(entry["key"]).decode() for entry in answer.get("kvs", [])}


def test_no_acknowledged_write_is_lost(netsplit, tmp_path):
    for name in NAMES:
        start(netsplit, name, tmp_path)
    until(lambda: etcd("a", "put", 5, key="k", value="first"))

    chance, acknowledged = random.Random(SEED), {"k"}
    for number in range(50):
        a, b, c, d, e = chance.sample(NAMES, 5)
        topologies = [("isolate", a), ("split", [a, b], [c, d, e]), ("bridge", [a, b], c, [d, e]), ("ring", a, b, c, d, e)]
        topology = chance.choice([*topologies, ("one-way", a, [b, c, d, e])])
        netsplit.partition(*topology, action=chance.choice(["drop", "reject", "reset"]))
        until(netsplit.hits)
        for name in (a, e):
            if etcd(name, "put", 0.2, key=f"k{number}{name}", value="x"):
                acknowledged.add(f"k{number}{name}")
        if topology[0] in ("isolate", "split", "one-way"):
            assert f"k{number}{a}" not in acknowledged, f"{a} has no quorum under {topology}"

    netsplit.heal()
    for name in NAMES:
        assert acknowledged <= keys_of(name)
