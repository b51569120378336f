"""The socket of the sandbox: a line of JSON for each request, and one for its answer."""

import json
import os
import socket
import threading
from typing import Any

VARIABLE = "NETSPLIT_SANDBOX"


class SandboxError(Exception):
    """A request that the sandbox has refused, or a sandbox that does not answer."""


class Connection:
    """A connection to the sandbox in which this process runs. Several threads may use it."""

    def __init__(self) -> None:
        path = os.environ.get(VARIABLE)
        if not path:
            raise SandboxError(
                "this process does not run in a sandbox; start it in one, as in `netsplit sandbox -- pytest`"
            )
        self._path = path
        self._lock = threading.Lock()
        self._socket: socket.socket | None = None

    def request(self, kind: str, **fields: object) -> dict[str, Any]:
        line = json.dumps({"request": kind, **fields}).encode() + b"\n"
        with self._lock:
            try:
                answer: dict[str, Any] = json.loads(self._exchange(line))
            except OSError as error:
                self.close()
                raise SandboxError(f"the sandbox does not answer at {self._path}: {error}") from error
            except BaseException:
                # After Ctrl-C or a test's timeout, the next request would get the answer to this one.
                self.close()
                raise
        if "error" in answer:
            raise SandboxError(answer["error"])
        return answer

    def close(self) -> None:
        """Closes the socket. A further request opens it again."""
        if self._socket:
            self._socket.close()
            self._socket = None

    def _exchange(self, line: bytes) -> bytes:
        if not self._socket:
            self._socket = socket.socket(socket.AF_UNIX)
            self._socket.settimeout(None)
            self._socket.connect(self._path)
        self._socket.sendall(line)
        answer = b""
        while not answer.endswith(b"\n"):
            piece = self._socket.recv(1 << 16)
            if not piece:
                raise ConnectionError("it has closed the connection")
            answer += piece
        return answer
