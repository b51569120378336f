"""Times changes of a partition in a sandbox, in turns with iptables-restore, and prints the milliseconds as JSON."""

import json
import random
import subprocess
import sys
import time

from netsplit import Sandbox


def restore(rules: dict[str, str]) -> None:
    """Gives each node its rules, all side by side."""
    running = []
    for name, text in rules.items():
        process = subprocess.Popen(["nsenter", f"--net=/run/netns/{name}", "iptables-restore"], stdin=subprocess.PIPE)
        assert process.stdin
        process.stdin.write(f"*filter\n{text}COMMIT\n".encode())
        process.stdin.close()
        running.append(process)
    codes = [process.wait() for process in running]
    assert not any(codes)


def main(count: int, rounds: int) -> None:
    names = [f"n{number}" for number in range(count)]
    chance = random.Random(1)
    samples: dict[str, list[float]] = {"netsplit": [], "iptables": []}
    sandbox = Sandbox()
    addresses = {name: sandbox.node(name, ports=[7000 + number]) for number, name in enumerate(names)}
    # The first cut of a node loads its programs.
    sandbox.partition("isolate", names[0])
    for _ in range(rounds):
        chance.shuffle(names)
        left, right = names[: count // 2], names[count // 2 :]
        rules = {
            name: "".join(f"-A INPUT -s {addresses[peer]} -j DROP\n" for peer in (right if name in left else left))
            for name in names
        }
        began = time.perf_counter()
        sandbox.partition("split", left, right)
        between = time.perf_counter()
        restore(rules)
        samples["netsplit"].append((between - began) * 1e3)
        samples["iptables"].append((time.perf_counter() - between) * 1e3)
    json.dump(samples, sys.stdout)


main(int(sys.argv[1]), int(sys.argv[2]))
