"""Tests containers, images and streams through the Docker SDK for Python. Prints the results as JSON.

containers.py SOCKET
"""

import io
import json
import sys
import tarfile
import threading

import docker

seen = []


def show(what, action):
    """Records the result of an action, or its error."""
    try:
        result = action()
    except docker.errors.APIError as error:
        result = f"{error.status_code}: {error.explanation}"
    except docker.errors.ContainerError as error:
        result = f"{error.exit_status}: {error.stderr}"
    seen.append([what, result])


def archive(name, data):
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        entry = tarfile.TarInfo(name)
        entry.size = len(data)
        tar.addfile(entry, io.BytesIO(data))
    return packed.getvalue()


def read_all(connection):
    data = b""
    while chunk := connection._sock.recv(4096):
        data += chunk
    return data


client = docker.DockerClient(base_url=f"unix://{sys.argv[1]}", version="auto", timeout=60)
show("API version", lambda: client.api.api_version)
events = client.events(decode=True, filters={"type": "container", "label": "followed"})
actions = []


def follow():
    for event in events:
        actions.append(event["Action"])
        if actions.count("destroy") == 2:
            return


follower = threading.Thread(target=follow, daemon=True)
follower.start()

show("run", lambda: client.containers.run("busybox", "echo hello", remove=True))
show("run in vain", lambda: client.containers.run("busybox", ["sh", "-c", "echo why >&2; exit 3"], remove=True))

script = "read x; echo got $x; echo end >&2"
asking = client.containers.create("busybox", ["sh", "-c", script], stdin_open=True, labels=["followed"])
attached = asking.attach_socket(params={"stdin": 1, "stdout": 1, "stderr": 1, "stream": 1})
asking.start()
attached._sock.sendall(b"typed\n")
show("attached", lambda: sorted(read_all(attached).splitlines()))
show("wait", asking.wait)
show("logs", lambda: sorted(str(line) for line in asking.logs(stream=True, follow=True)))

running = client.containers.run("busybox", ["sleep", "10000"], detach=True, labels=["followed"])
_, typing = running.exec_run(["cat"], stdin=True, socket=True)
typing._sock.sendall(b"typed")
show("exec that reads", lambda: typing._sock.recv(100))
typing.close()
show("exec", lambda: running.exec_run(["sh", "-c", "echo a; echo b >&2; exit 2"], demux=True))
show("put", lambda: running.put_archive("/tmp", archive("file", b"abc")))
show("get", lambda: tarfile.open(fileobj=io.BytesIO(b"".join(running.get_archive("/tmp/file")[0]))).getnames())
show("stats", lambda: sorted(next(running.stats(stream=True, decode=True))))
show("commit", lambda: running.commit("sdk", "1").tags)
show("load", lambda: client.images.load(b"".join(client.images.get("sdk:1").save(named=True)))[0].tags)
show("remove the image", lambda: client.images.remove("sdk:1"))
build = io.BytesIO(b"FROM busybox\nRUN true\n")
show("build", lambda: next(client.api.build(fileobj=build, decode=True, rm=True)))
running.kill()
show("wait for the killed", running.wait)
running.remove()
show("the missing", lambda: client.containers.get("nobody"))
asking.remove()
follower.join(20)
show("events", lambda: [action for action in actions if not action.startswith("exec_")])
print(json.dumps(seen, default=str))
