"""Polls the arguments of all processes for secrets, until stdin ends.

Each line on stdin is a JSON object with further secrets: their names, each with its spellings. The
output is `ready` for each such line, `ran PROGRAM`, and `leak NAME PROGRAM`. No argument is printed.
"""

import json
import os
import signal
import sys
import threading

# ipmitool overwrites its password within milliseconds of its start.
PAUSE_SECONDS = 0.002
# To save CPU time, a process that is older than this many rounds is read only once in as many.
YOUNG_ROUNDS = 200

spellings: dict[str, list[str]] = {}
printed: set[str] = set()
has_ended = threading.Event()


def read_secrets() -> None:
    global spellings
    for line in sys.stdin:
        spellings = {**spellings, **json.loads(line)}
        os.write(1, b"ready\n")
    has_ended.set()


def print_once(line: str) -> None:
    if line not in printed:
        printed.add(line)
        os.write(1, f"{line}\n".encode())


def read_arguments(pid: str) -> str:
    try:
        with open(f"/proc/{pid}/cmdline", "rb", buffering=0) as file:
            return file.read().decode("latin1")
    except OSError:  # The process has ended.
        return ""


def search(arguments: str) -> None:
    program = os.path.basename(arguments.split("\0")[0].split(" ")[0])
    print_once(f"ran {program}")
    for name, texts in spellings.items():
        if any(text in arguments for text in texts):
            print_once(f"leak {name} {program}")


# As the first process of a PID namespace, this one inherits all orphans.
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
threading.Thread(target=read_secrets, daemon=True).start()
first_rounds: dict[str, int] = {}
hashes: dict[str, int] = {}
this_round = 0
while not has_ended.wait(PAUSE_SECONDS):
    this_round += 1
    first_rounds = {pid: first_rounds.get(pid, this_round) for pid in os.listdir("/proc") if pid.isdigit()}
    if this_round % YOUNG_ROUNDS == 0:
        hashes = {}
    for pid, first_round in first_rounds.items():
        if this_round - first_round < YOUNG_ROUNDS or pid not in hashes:
            arguments = read_arguments(pid)
            if arguments and hashes.get(pid) != hash(arguments):
                search(arguments)
            hashes[pid] = hash(arguments)
