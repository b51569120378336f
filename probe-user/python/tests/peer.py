"""A node for the tests. It echoes on 127.0.0.1:PORT by TCP and UDP, and evaluates each line of its input."""

import json
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

PORT = int(sys.argv[1])
PATIENCE = 10
listener = socket.create_server(("127.0.0.1", PORT), backlog=1024)
datagrams = socket.socket(type=socket.SOCK_DGRAM)
datagrams.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
datagrams.bind(("127.0.0.1", PORT))
received = {}
sent = {}
sources = set()
kept = {}
is_flooding = threading.Event()


def in_background(work, *arguments):
    threading.Thread(target=work, args=arguments, daemon=True).start()


def accept():
    while True:
        in_background(echo, listener.accept()[0])


def echo(connection):
    with connection:
        try:
            while data := connection.recv(100):
                connection.sendall(data)
        except OSError:
            pass


def receive():
    while True:
        data, source = datagrams.recvfrom(100)
        received[data.decode()] = received.get(data.decode(), 0) + 1
        sources.add(source)


def outcome(attempt):
    try:
        attempt()
    except TimeoutError:
        return "silence"
    except (ConnectionRefusedError, ConnectionResetError):
        return "refused"
    return "ok"


def connect(port, host="localhost", timeout=PATIENCE):
    return outcome(lambda: socket.create_connection((host, port), timeout).close())


def connect_all(timeouts):
    with ThreadPoolExecutor(len(timeouts)) as pool:
        return list(pool.map(lambda pair: connect(pair[0], timeout=pair[1]), timeouts))


def keep(port):
    kept[port] = socket.create_connection(("127.0.0.1", port), PATIENCE)


def talk(port, timeout=PATIENCE):
    kept[port].settimeout(timeout)
    return outcome(lambda: (kept[port].sendall(b"x"), kept[port].recv(1)))


def send(port, label, times=1):
    for _ in range(times):
        try:
            datagrams.sendto(label.encode(), ("127.0.0.1", port))
            sent[label] = sent.get(label, 0) + 1
        except OSError:
            # A node that rejects its own packet tells the sender.
            pass
        time.sleep(0.0001)


def flood(port, label):
    def work():
        while is_flooding.is_set():
            send(port, label)

    is_flooding.set()
    in_background(work)


in_background(accept)
in_background(receive)
for line in sys.stdin:
    print(json.dumps(eval(line)), flush=True)
