"""Holds partitions against real connections and datagrams."""

import itertools
import socket
import subprocess
import time

import pytest
from conftest import PORTS, until
from netsplit import SandboxError


def between(*sides):
    return {(one, other) for left, right in itertools.permutations(sides, 2) for one in left for other in right}


# Each topology, with the senders and receivers whose packets it stops.
TOPOLOGIES = [
    (("edge", "a", "c"), between("a", "c")),
    (("isolate", "b"), between("b", "acde")),
    (("split", "a,b", ["c", "d"], "e"), between("ab", "cd", "e")),
    (("one-way", "a", "b,c"), {("a", "b"), ("a", "c")}),
    (("bridge", "a,b", "c", "d,e"), between("ab", "de")),
    (("ring",), between("a", "cd") | between("b", "de") | between("c", "e")),
    (("majority", "a,b,c"), between("abc", "de")),
    ((("edge", "a", "b"), ("edge", "b", "e")), between("b", "ae")),
]


def connections(peers, expected):
    """Connects each pair at the same time. Only a connection that should meet silence gives up early."""
    for name, peer in peers.items():
        timeouts = [(PORTS[other], 0.3 if expected[name, other] == "silence" else 10) for other in peers]
        peer.begin(f"connect_all({timeouts})")
    return {(name, other): met for name, peer in peers.items() for other, met in zip(peers, peer.result())}


@pytest.mark.parametrize("action", ["drop", "reject", "reset"])
def test_each_topology_stops_its_pairs_and_no_others(netsplit, five, action):
    for topology, stopped in TOPOLOGIES:
        netsplit.partition(*topology, action=action)
        expected = dict.fromkeys(itertools.product(five, five), "ok")
        # The server's answer meets the fault, and the client hears nothing.
        expected.update({(receiver, sender): "silence" for sender, receiver in stopped})
        expected.update(dict.fromkeys(stopped, "silence" if action == "drop" else "refused"))
        assert connections(five, expected) == expected, topology
        assert netsplit.hits() >= len(stopped)
        for port in PORTS.values():
            socket.create_connection(("127.0.0.1", port), 10).close()
    assert netsplit.heal() > 0
    assert netsplit.hits() == 0
    all_open = dict.fromkeys(itertools.product(five, five), "ok")
    assert connections(five, all_open) == all_open


def assert_loss(netsplit, five, topology, stopped, label):
    netsplit.partition(*topology, loss="50%")
    (sender, receiver), spared = min(stopped), min(set(itertools.permutations(five, 2)) - stopped)
    five[sender](f"send({PORTS[receiver]}, 'lossy{label}', 200)")
    five[spared[0]](f"send({PORTS[spared[1]]}, 'whole{label}', 50)")
    until(lambda: five[receiver](f"received.get('lossy{label}', 0)") + netsplit.hits() == 200)
    until(lambda: five[spared[1]](f"received.get('whole{label}')") == 50)
    assert 50 < netsplit.hits() < 150, topology


def test_loss_hits_its_share_in_each_topology(netsplit, five):
    for number, (topology, stopped) in enumerate(TOPOLOGIES):
        assert_loss(netsplit, five, topology, stopped, number)


def test_an_open_connection_hangs_under_drop_and_goes_on_afterwards(netsplit, three):
    three["a"]("keep(7002)")
    netsplit.partition("isolate", "b")
    assert three["a"]("talk(7002, 0.5)") == "silence"
    netsplit.heal()
    assert three["a"]("talk(7002)") == "ok"


@pytest.mark.parametrize("topology", [("edge", "a", "b"), ("one-way", "a", "b")])
def test_an_open_connection_ends_under_reset(netsplit, three, topology):
    three["a"]("keep(7002)")
    netsplit.partition(*topology, action="reset")
    assert three["a"]("talk(7002)") == "refused"


# Each stops the packets from a to b, and none stops those from b to c.
CHANGES = [
    (["edge", "a", "b"], "drop"),
    (["isolate", "a"], "drop"),
    (["isolate", "a"], "reject"),
    (["one-way", "a", "b"], "reject"),
    (["edge", "a", "b"], "reject"),
    (["one-way", "a", "b,c"], "drop"),
]


def assert_no_gap(peers, change, rounds):
    change(*CHANGES[-1])
    peers["a"]("flood(7002, 'closed')")
    peers["b"]("flood(7003, 'open')")
    for topology, action in CHANGES * rounds:
        change(topology, action)
        time.sleep(0.002)
    for peer in peers.values():
        peer("is_flooding.clear()")
    assert peers["b"]("received") == {}
    assert peers["a"]("sent['closed']") > 0
    until(lambda: peers["c"]("received") == peers["b"]("sent") != {})


def test_a_change_of_the_partition_leaves_no_gap(netsplit, three):
    assert_no_gap(three, lambda topology, action: netsplit.partition(*topology, action=action), rounds=20)


def verb(*words):
    return subprocess.run(["netsplit", *words], check=True, capture_output=True, text=True).stdout.strip()


@pytest.mark.parametrize("backend", ["auto", "nft"])
def test_replace_leaves_no_gap(netsplit, three, backend):
    cuts = [netsplit.partition("edge", "a", "b")]

    def replace(topology, action):
        options = ["--replace", cuts[-1], "--backend", backend, "--action", action]
        cuts.append(verb("apply", "--topology", *topology, *options))

    assert_no_gap(three, replace, rounds=1)
    status = verb("status")
    assert [cut for cut in cuts if cut in status] == cuts[-1:]


def test_the_verbs_see_and_end_a_partition(netsplit, three):
    cut = netsplit.partition("edge", "a", "b")
    three["a"]("send(7002, 'x', 3)")
    until(lambda: netsplit.hits(cut) == 3)
    assert "3 packets" in verb("status")
    verb("revert", cut)
    assert verb("status") == ""
    assert three["a"]("connect(7002)") == "ok"
    with pytest.raises(SandboxError, match=f"no cut {cut} is in force"):
        netsplit.hits(cut)


def test_a_cut_that_has_expired_keeps_its_hits(netsplit, three):
    netsplit.partition("edge", "a", "b", action="reset", for_="3s")
    until(lambda: three["a"]("connect(7002)") == "ok")
    assert netsplit.hits() > 0


def test_a_further_cut_stays_when_the_partition_changes(netsplit, three):
    netsplit.partition("edge", "a", "b")
    further = netsplit.apply(on="netns:c", ports=[7003], action="reset")
    by_policy = netsplit.apply(policy="rule = [{ node = 'a', ports = [7001], action = 'reject' }]")
    netsplit.partition("edge", "b", "c", ports=9)
    met = [three["a"]("connect(7002)"), three["a"]("connect(7003)"), three["b"]("connect(7001)")]
    assert met == ["ok", "refused", "refused"]
    assert netsplit.hits(further) == 1
    assert netsplit.heal(by_policy) > 0
    assert [three["a"]("connect(7003)"), three["b"]("connect(7001)")] == ["refused", "ok"]


@pytest.mark.parametrize(
    ("topology", "options", "words"),
    [
        (("edge", "a", "x"), {}, "has no node `x`"),
        (("split", "a", "b"), {}, "`c` is in no group"),
        (("egde", "a", "b"), {}, "is no kind of topology"),
        (("isolate", "@leader"), {}, "have no roles"),
        (("isolate", "b"), {"action": "vanish"}, "possible values: drop"),
        (("isolate", "b"), {"colour": "red"}, "unexpected argument '--colour'"),
        (("isolate", "b"), {"delay": "10ms", "backend": "nft"}, "delay"),
    ],
)
def test_a_mistake_leaves_the_last_partition_in_force(netsplit, three, topology, options, words):
    cut = netsplit.partition("edge", "a", "c", action="reset")
    with pytest.raises(SandboxError, match=words):
        netsplit.partition(*topology, **options)
    assert [three["a"]("connect(7002)"), three["a"]("connect(7003)")] == ["ok", "refused"]
    assert netsplit.hits(cut) > 0
