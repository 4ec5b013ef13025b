"""Owns the socket of a program and restarts the program when it ends, like systemd: SOCKET PROGRAM [ARGUMENT...]"""

import os
import signal
import socket
import sys

path, *command = sys.argv[1:]
listener = socket.socket(socket.AF_UNIX)
listener.bind(path)
listener.listen(128)
child = 0
stopping = False


def stop(_number, _frame):
    global stopping
    stopping = True
    os.kill(child, signal.SIGTERM)


signal.signal(signal.SIGTERM, stop)
while not stopping:
    child = os.fork()
    if child == 0:
        os.dup2(listener.fileno(), 3, inheritable=True)
        os.set_inheritable(3, True)
        os.execvpe(command[0], command, {**os.environ, "LISTEN_PID": str(os.getpid()), "LISTEN_FDS": "1"})
    print("started", child, flush=True)
    os.waitpid(child, 0)
