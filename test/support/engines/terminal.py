"""Runs a command in a terminal with 30 lines and 100 columns. Prints its exit code and output as JSON.

terminal.py '{"command": [...], "steps": [[PATTERN, TEXT or [LINES, COLUMNS]], ...]}'

A step waits until its pattern appears in the output after the previous step. Then it types a text or changes the size.
"""

import fcntl
import json
import os
import pty
import re
import select
import signal
import struct
import sys
import termios
import time


def resize(terminal, lines, columns):
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))


given = json.loads(sys.argv[1])
pid, terminal = pty.fork()
if pid == 0:
    resize(0, 30, 100)
    os.execvp(given["command"][0], given["command"])

is_resizing = False
steps = given["steps"]
output = ""
seen = 0
end = time.monotonic() + 25
while True:
    found = re.search(steps[0][0], output[seen:]) if steps else None
    if found:
        seen += found.end()
        _, action = steps.pop(0)
        is_resizing = not isinstance(action, str)
        if is_resizing:
            resize(terminal, *action)
        else:
            os.write(terminal, action.encode())
        continue
    # The docker CLI shows output before it listens for this signal, so it may have missed it.
    if is_resizing:
        os.kill(pid, signal.SIGWINCH)
    if not select.select([terminal], [], [], max(0, end - time.monotonic()))[0]:
        os.kill(pid, signal.SIGKILL)
        sys.exit(f"in vain for {steps[:1]}, or for the end, after: {output}")
    try:
        output += os.read(terminal, 65536).decode(errors="replace")
    except OSError:
        break
code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
print(json.dumps({"code": code, "output": output.replace("\r\n", "\n"), "left": steps}))
