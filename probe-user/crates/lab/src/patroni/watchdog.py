"""A watchdog for machines without /dev/watchdog: watchdog.py DEVICE [SERVERS [ADDRESS]]

Patroni's driver `testing` writes to the pipe DEVICE what it would tell the kernel's watchdog. If Patroni is silent for longer than it
announced, the machine is reset. A host with systemd reboots. In a network namespace, all processes are killed, and SERVERS start again:
a JSON object with the command of each. The machine also loses the virtual ADDRESS.
"""

import json
import os
import re
import select
import signal
import subprocess
import sys
import time

# How long a machine in a namespace takes to boot, like a small virtual one. Its leader key expires meanwhile.
BOOT_S = 10

device = sys.argv[1]
servers = json.loads(sys.argv[2]) if len(sys.argv) > 2 else None
virtual_address = sys.argv[3] if len(sys.argv) > 3 else None


def others():
    """Returns the other processes in this network namespace."""
    own = os.readlink("/proc/self/ns/net")
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        try:
            if pid != os.getpid() and os.readlink(f"/proc/{pid}/ns/net") == own:
                yield pid
        except OSError:
            # It has ended, or belongs to another user.
            pass


def no_link(path, flags):
    """Opens a file in the folder of the servers' user. The watchdog can be root, so it follows no link there."""
    return os.open(path, flags | os.O_NOFOLLOW, 0o600)


def reset():
    if servers is None:
        subprocess.run(["systemctl", "reboot", "--force", "--force"], check=True)
        return
    while pids := list(others()):
        for pid in pids:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        time.sleep(0.01)
    if virtual_address:
        subprocess.run(["ip", "address", "flush", "to", f"{virtual_address}/32"], check=True)
    time.sleep(BOOT_S)
    home = os.path.dirname(device)
    for name, command in servers.items():
        start = ["setsid", "--fork", "sh", "-c", 'echo $$ >&0; exec "$@" < /dev/null', "sh", *command]
        with open(f"{home}/{name}.pid", "w", opener=no_link) as pid, open(f"{home}/{name}.log", "a", opener=no_link) as log:
            subprocess.run(start, stdin=pid, stdout=log, stderr=log, check=True)


if not os.path.exists(device):
    os.mkfifo(device, 0o600)
    if virtual_address:
        # The watchdog is root then, and Patroni is not.
        folder = os.stat(os.path.dirname(device))
        os.chown(device, folder.st_uid, folder.st_gid, follow_symlinks=False)
pipe = os.open(device, os.O_RDWR)
timeout, armed = 60, False
while True:
    ready, _, _ = select.select([pipe], [], [], timeout if armed else None)
    if ready:
        said = os.read(pipe, 4096)
        for seconds in re.findall(rb"timeout=(\d+)", said):
            timeout = int(seconds)
        # Patroni ends with a V when it gives the watchdog up on purpose.
        armed = not said.endswith(b"V")
    else:
        print(f"Patroni was silent for {timeout} s: reset", flush=True)
        armed = False
        reset()
