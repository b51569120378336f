"""The nodes and the cuts of a sandbox."""

import os
import shutil
import subprocess
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from signal import SIGKILL
from typing import Any, Self

from .connection import VARIABLE, Connection, SandboxError

Argument = str | int | os.PathLike[str]
"""A word of a program's command line."""

Side = str | Iterable[str]
"""A word of a topology: its kind, a node, or several nodes as `"b,c"` or `["b", "c"]`."""

OptionValue = str | int | bool | Iterable[str | int] | None
"""The value of an option of `netsplit apply`. `True` gives a flag, and `None` or `False` leave the option out."""


class Sandbox:
    """The sandbox in which this process runs.

    `close`, or the end of a `with` block, ends all cuts, and removes the nodes that this object has created.
    """

    def __init__(self) -> None:
        self._connection = Connection()
        self._created: list[str] = []
        self._started: list[tuple[str, subprocess.Popen[Any]]] = []

    def start(
        self, name: str, command: Sequence[Argument], *, ports: Iterable[int] = (), **options: Any
    ) -> subprocess.Popen[Any]:
        """Starts a program in a node, and does not wait until it listens. `options` are those of `subprocess.Popen`.

        `ports` are those that the node serves. At 127.0.0.1, they lead to it from all nodes and from the test.
        """
        options.setdefault("stdin", subprocess.DEVNULL)
        words = _words(command, options)
        process = subprocess.Popen([*self._declare(name, ports)["command"], *words], **_with_socket(options))
        self._started.append((name, process))
        return process

    def run(
        self, name: str, command: Sequence[Argument], *, check: bool = False, **options: Any
    ) -> subprocess.CompletedProcess[Any]:
        """Runs a program to its end in a node that exists, such as a client that has to meet the node's cuts.

        `options` are those of `subprocess.run`.
        """
        in_node = self._connection.request("command", name=name)["command"]
        return subprocess.run([*in_node, *_words(command, options)], check=check, **_with_socket(options))

    def node(self, name: str, *, ports: Iterable[int] = ()) -> str:
        """Creates a node unless it exists, and returns its address. Its name resolves to that, too."""
        return str(self._declare(name, ports)["address"])

    def kill(self, name: str, signal: int = SIGKILL) -> None:
        """Sends a signal to all processes of a node. With SIGKILL, waits for their end.

        The node keeps its ports and its cuts, and `start` can run a program there again.
        """
        if signal == SIGKILL:
            self._kill_started(name)
        for node, process in self._started:
            if node == name:
                _wait_until_in_node(process)
        self._connection.request("kill", name=name, signal=int(signal))

    def partition(self, *topology: Side | Sequence[Side], **options: OptionValue) -> str:
        """Replaces the last partition without a gap, and returns the cut's id. The default is to drop.

        The words and the options are those of `netsplit apply --topology`:

            partition("split", "a", "b,c")
            partition("one-way", "a", ["b", "c"], action="reject")
            partition(("edge", "a", "b"), ("edge", "b", "c"), loss="30%")
        """
        if not topology:
            raise SandboxError('a partition needs a topology, as in `partition("isolate", "a")`; `heal` ends one')
        several: Sequence[Any] = [topology] if isinstance(topology[0], str) else topology
        words: list[str] = []
        for one in several:
            words += ["--topology", *map(_joined, one)]
        answer = self._connection.request("partition", topology=words[1:], options=_options(options))
        return str(answer["cut"])

    def apply(self, *words: str, policy: str | None = None, **options: OptionValue) -> str:
        """Adds a cut beside the partition, and returns its id.

        It takes the options of `netsplit apply`, or the text of a policy:

            apply("--on", "netns:a", "--ports", "7001", "--action", "reset")
            apply(on="netns:a", ports=[7001], action="reset", for_="5s")
        """
        answer = self._connection.request("apply", options=[*words, *_options(options)], policy=policy)
        return str(answer["cut"])

    def hits(self, cut: str | None = None) -> int:
        """Returns how many packets the present cuts have hit, or this one. With 0, the programs have met no fault."""
        return int(self._connection.request("hits", cut=cut)["hits"])

    def heal(self, cut: str | None = None) -> int:
        """Ends all cuts, or this one, and returns how many packets they have hit."""
        return int(self._connection.request("heal", cut=cut)["hits"])

    def unreachable(self) -> list[str]:
        """Describes each server that the other nodes do not reach, such as one on a port that is not declared."""
        nodes = self._connection.request("describe")["nodes"]
        return [f"{node['name']}: {server['message']}" for node in nodes for server in node["unreachable"]]

    def close(self) -> None:
        try:
            for name in {name for name, _ in self._started}:
                self._kill_started(name)
            self.heal()
            while self._created:
                self._connection.request("remove", name=self._created.pop())
        finally:
            self._connection.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _declare(self, name: str, ports: Iterable[int]) -> dict[str, Any]:
        if isinstance(ports, str | bytes | int):
            raise SandboxError(f"give the ports as a list, as in ports=[7001], and not as {ports!r}")
        answer = self._connection.request("node", name=name, ports=[int(port) for port in ports])
        if answer["created"]:
            self._created.append(name)
        return answer

    def _kill_started(self, name: str) -> None:
        """Kills the programs that `start` has started in a node. They may not have entered it yet."""
        for node, process in self._started:
            if node == name:
                process.kill()
                process.wait()
        self._started = [(node, process) for node, process in self._started if node != name]


def _wait_until_in_node(process: subprocess.Popen[Any]) -> None:
    """Returns when a process has left this network namespace, or has ended."""
    with suppress(OSError):
        while os.readlink(f"/proc/{process.pid}/ns/net") == os.readlink("/proc/self/ns/net"):
            time.sleep(0.001)


def _words(command: Sequence[Argument], options: Mapping[str, Any]) -> list[str]:
    """Returns a command line as strings. Raises `FileNotFoundError` as `Popen` would with these options."""
    if isinstance(command, str) or not command or options.get("shell"):
        raise SandboxError('give the command as a list of words; for a line of the shell, write ["sh", "-c", LINE]')
    words = [os.fspath(word) if isinstance(word, os.PathLike) else str(word) for word in command]
    program = os.path.join(options.get("cwd") or "", words[0]) if os.sep in words[0] else words[0]
    if not shutil.which(program, path=os.pathsep.join(os.get_exec_path(options.get("env")))):
        raise FileNotFoundError(f"the program {words[0]!r} is not found; name one in PATH, or an executable file")
    return words


def _with_socket(options: Mapping[str, Any]) -> Mapping[str, Any]:
    """Adds the sandbox's variable to a program's own `env`, because the program needs it to enter its node."""
    if options.get("env") is None:
        return options
    return {**options, "env": {**options["env"], VARIABLE: os.environ[VARIABLE]}}


def _joined(value: str | int | Iterable[str | int]) -> str:
    return str(value) if isinstance(value, str | int | float) else ",".join(map(str, value))


def _options(options: Mapping[str, OptionValue]) -> list[str]:
    """Writes `peer_ports=[1, 2]` as `--peer-ports=1,2`, and `for_` as `--for`."""
    words = []
    for key, value in options.items():
        option = "--" + key.rstrip("_").replace("_", "-")
        if value is True:
            words.append(option)
        elif value is not None and value is not False:
            words.append(f"{option}={_joined(value)}")
    return words
