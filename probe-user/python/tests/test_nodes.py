"""What a node is, and what the fixture leaves."""

import os
import signal
import socket
import sys
from pathlib import Path

import pytest
from conftest import Peer, until
from netsplit import Sandbox, SandboxError


def output(netsplit, name, line, **options):
    return netsplit.run(name, ["sh", "-c", line], check=True, capture_output=True, text=True, **options).stdout.strip()


def test_a_program_keeps_its_user_its_folder_and_its_variables(netsplit, tmp_path):
    address = netsplit.node("a")
    seen = output(netsplit, "a", 'echo $(id -u) "$PWD" $COLOUR', cwd=tmp_path, env={"COLOUR": "red"})
    assert seen == f"{os.getuid()} {tmp_path} red"
    assert socket.gethostbyname("a") == address
    assert {entry[4][0] for entry in socket.getaddrinfo("localhost", 1)} == {"127.0.0.1"}
    if os.getuid() != 0:
        assert output(netsplit, "a", "grep CapEff /proc/self/status").split()[1] == "0" * 16


def test_a_datagram_comes_from_the_senders_own_port(three):
    three["a"]("send(7002, 'x')")
    until(lambda: three["b"]("list(sources)") == [["127.0.0.1", 7001]])
    three["b"]("send(7001, 'y')")
    until(lambda: three["a"]("list(sources)") == [["127.0.0.1", 7002]])


def test_the_test_gets_the_answer_to_its_datagram(three):
    with socket.socket(type=socket.SOCK_DGRAM) as own:
        own.settimeout(10)
        own.sendto(b"x", ("127.0.0.1", 7001))
        until(lambda: three["a"]("received") == {"x": 1})
        three["a"]("datagrams.sendto(b'y', sources.pop())")
        assert own.recvfrom(1) == (b"y", ("127.0.0.1", 7001))


def test_datagrams_reach_a_node_that_starts_after_their_first_one(netsplit):
    early = Peer(netsplit, "a")
    early("flood(7002, 'x')")
    until(lambda: early("sent"))
    late = Peer(netsplit, "b")
    until(lambda: late("received"))


@pytest.mark.parametrize("ports", [[], [8000]])
def test_a_server_on_the_nodes_name_is_reached_there(netsplit, ports):
    serve = "import socket, time; kept = socket.create_server(('b', 8000)); time.sleep(600)"
    netsplit.start("b", [sys.executable, "-c", serve], ports=ports)
    client = Peer(netsplit, "a")
    until(lambda: client("connect(8000, 'b')") == "ok")
    assert netsplit.unreachable() == []
    netsplit.partition("edge", "a", "b", action="reject")
    assert client("connect(8000, 'b')") == "refused"


def test_kill_ends_a_daemon_and_a_restart_meets_the_same_cut(netsplit, three):
    daemon = int(output(netsplit, "b", "setsid sleep 600 >&- 2>&- & echo $!"))
    netsplit.partition("edge", "a", "b", action="reset")
    netsplit.kill("b")
    until(lambda: not Path(f"/proc/{daemon}").exists())
    assert three["c"]("connect(7002)") == "refused"
    Peer(netsplit, "b")("PORT")
    assert [three["a"]("connect(7002)"), three["c"]("connect(7002)")] == ["refused", "ok"]


def test_kill_sends_other_signals(netsplit, three):
    netsplit.kill("a", signal.SIGTERM)
    assert three["a"].process.wait(10) == -signal.SIGTERM
    assert three["b"].process.poll() is None
    just_started = netsplit.start("a", ["sleep", "600"])
    netsplit.kill("a", signal.SIGTERM)
    assert just_started.wait(10) == -signal.SIGTERM


def test_a_packet_may_be_as_large_as_on_loopback(three):
    # `IP_MTU_DISCOVER` with `IP_PMTUDISC_DO` forbids fragments, as TCP does.
    three["a"]("datagrams.setsockopt(socket.IPPROTO_IP, 10, 2)")
    three["a"]("send(7002, 'x' * 60000, 2)")
    until(lambda: three["b"]("sum(received.values())") == 2)


def test_no_new_node_gets_around_a_cut_of_all_nodes(netsplit, three):
    netsplit.partition("isolate", "a")
    with pytest.raises(SandboxError, match="the new node d would reach each side"):
        netsplit.node("d")
    netsplit.partition("edge", "a", "b")
    assert Peer(netsplit, "d")("connect(7001)") == "ok"


def test_servers_that_no_other_node_reaches_are_named(netsplit, three):
    assert netsplit.unreachable() == []
    three["a"]("kept.update(x=socket.create_server(('127.0.0.1', 8000)))")
    three["b"]("kept.update(x=socket.create_server(('::1', 8001), family=socket.AF_INET6))")
    first, second = netsplit.unreachable()
    assert first.startswith("a: ") and "127.0.0.1:8000, because the port is not declared" in first
    assert second.startswith("b: ") and "only on [::1]:8001" in second


def test_close_removes_only_its_own_nodes(netsplit):
    stays = Peer(netsplit, "a")
    with Sandbox() as inner:
        goes = Peer(inner, "b")
        inner.partition("edge", "a", "b")
    assert goes.process.poll() is not None
    Peer(netsplit, "c", 7002)("PORT")
    assert stays("connect(7002)") == "ok"
    with pytest.raises(SandboxError, match="no node `b`; it has `a` and `c`"):
        netsplit.run("b", ["true"])


def test_mistakes_change_nothing(netsplit):
    netsplit.node("a", ports=[7001])
    with pytest.raises(SandboxError, match="the node a has declared port 7001 already"):
        netsplit.start("b", ["true"], ports=[7002, 7001])
    with pytest.raises(SandboxError, match="give the ports as a list"):
        netsplit.node("b", ports="7123")
    with pytest.raises(FileNotFoundError):
        netsplit.start("b", ["no-such-program"])
    with pytest.raises(SandboxError, match="cannot be a node's name"):
        netsplit.node("../b")
    with pytest.raises(SandboxError, match="port 7001 belongs to the node a"):
        netsplit.apply(ports=7001, loopback=True, action="drop")
    with pytest.raises(SandboxError, match="no node `b`; it has `a`$"):
        netsplit.kill("b")


def test_fifty_nodes_reach_each_other(netsplit):
    peers = [Peer(netsplit, f"n{number}", 7000 + number) for number in range(1, 51)]
    for peer in peers:
        peer("PORT")
    for peer in peers:
        peer("[send(port, 'x') for port in range(7001, 7051)]")
    until(lambda: all(peer("received") == {"x": 50} for peer in peers))
    netsplit.partition("ring", action="reset")
    met = peers[9]("[connect(port) for port in range(7008, 7013)]")
    assert met == ["refused", "ok", "ok", "ok", "refused"]
