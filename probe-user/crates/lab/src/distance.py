"""Passes frames among ports of a bridge, each after a delay: distance.py DELAYS

DELAYS is a JSON object with the seconds from each port to each other one. The bridge itself must not connect these ports.
"""

import contextlib
import heapq
import json
import select
import socket
import sys
import time

ETH_P_ALL = 3
SO_RCVBUFFORCE = 33
SOL_PACKET = 263
PACKET_VNET_HDR = 15
PACKET_IGNORE_OUTGOING = 23

# Each frame follows a header that says which checksum and which segmentation the kernel still owes it.
HEADER = 10


def attach(port: str) -> socket.socket:
    """Returns a socket that gets the frames which arrive at a port."""
    tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    tap.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 24)
    tap.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
    tap.setsockopt(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)
    tap.bind((port, ETH_P_ALL))
    tap.setblocking(False)
    return tap


def relay(delays: dict[str, dict[str, float]]) -> None:
    """Passes frames on until the process is killed."""
    taps = {port: attach(port) for port in delays}
    ports = {tap: port for port, tap in taps.items()}
    behind: dict[bytes, str] = {}
    held: list[tuple[float, str, bytes]] = []
    while True:
        wait = max(0, held[0][0] - time.monotonic()) if held else None
        for tap in select.select(list(ports), [], [], wait)[0]:
            # A machine without power has no link, and its frames are lost.
            with contextlib.suppress(OSError):
                frame = tap.recv(1 << 17)
                receiver, sender = frame[HEADER : HEADER + 6], frame[HEADER + 6 : HEADER + 12]
                behind[sender] = ports[tap]
                for port, delay in delays[ports[tap]].items():
                    if receiver[0] & 1 or behind.get(receiver) == port:
                        heapq.heappush(held, (time.monotonic() + delay, port, frame))
        while held and held[0][0] <= time.monotonic():
            _, port, frame = heapq.heappop(held)
            with contextlib.suppress(OSError):
                taps[port].send(frame)


relay(json.loads(sys.argv[1]))
