"""Tests swarm mode through the Docker SDK for Python. Prints a JSON list of names and results.

sdk.py SOCKET PART [ARGUMENT]
"""

import json
import sys
import time

import docker
from docker import types

# Newest API version of Docker 20.10. Our engine also supports newer ones.
VERSION = "1.41"
SECOND = 1_000_000_000
SLEEP = ["/bin/busybox", "sleep", "1000"]
seen = []


def show(what, action):
    """Records the result of an action, or its error."""
    try:
        result = action()
    except docker.errors.APIError as error:
        result = f"{error.status_code}: {error.explanation}"
    seen.append([what, result])


def wait(what, condition):
    end = time.monotonic() + 60
    while not condition():
        if time.monotonic() > end:
            sys.exit(f"waited in vain for {what}")
        time.sleep(0.1)


def names(objects):
    return sorted(each.name for each in objects)


def begin(client, address):
    show("ping", client.ping)
    show("nodes outside of a swarm", client.nodes.list)
    show("leave outside of a swarm", client.swarm.leave)
    show("unlock outside of a swarm", lambda: client.swarm.unlock("key"))
    client.swarm.init(
        advertise_addr=address,
        default_addr_pool=["10.20.0.0/16"],
        subnet_size=26,
        snapshot_interval=5000,
        log_entries_for_slow_followers=1200,
        dispatcher_heartbeat_period=5 * SECOND,
        node_cert_expiry=7776000 * SECOND,
        labels={"a": "b"},
    )
    show("swarm", lambda: client.swarm.attrs)
    show("init again", lambda: client.swarm.init(advertise_addr=address))
    tokens = client.swarm.attrs["JoinTokens"]
    show("update", lambda: client.swarm.update(rotate_worker_token=True, task_history_retention_limit=3))
    client.swarm.reload()
    show("spec", lambda: client.swarm.attrs["Spec"])
    show("new tokens", lambda: {role: token != tokens[role] for role, token in client.swarm.attrs["JoinTokens"].items()})
    show("state", lambda: [client.info()["Swarm"][key] for key in ("LocalNodeState", "ControlAvailable", "Nodes")])


def nodes(client, joiner):
    """A worker joins, is drained, leaves and is removed. The only manager cannot be demoted."""
    client.swarm.reload()
    manager = client.nodes.list(filters={"role": "manager"})[0]
    worker = docker.DockerClient(f"unix://{joiner}", version=VERSION)
    show("join", lambda: worker.swarm.join([manager.attrs["ManagerStatus"]["Addr"]], client.swarm.attrs["JoinTokens"]["Worker"]))
    show("nodes at a worker", worker.nodes.list)
    node = client.nodes.get(worker.info()["Swarm"]["NodeID"])
    wait("the worker", lambda: node.reload() or node.attrs["Status"]["State"] == "ready")
    show("drain", lambda: node.update({"Role": "worker", "Availability": "drain", "Labels": {"zone": "a"}}))
    show("drained", lambda: client.nodes.get(node.id).attrs["Spec"])
    show("stale update", lambda: client.api.update_node(node.id, 1, {"Role": "worker", "Availability": "active"}))
    show("remove while it is there", lambda: client.api.remove_node(node.id))
    show("leave", worker.swarm.leave)
    wait("the worker to be down", lambda: node.reload() or node.attrs["Status"]["State"] == "down")
    show("remove", lambda: client.api.remove_node(node.id))
    manager.reload()
    show("demote", lambda: manager.update({"Role": "worker", "Availability": "active"}))
    show("leave without force", client.swarm.leave)


def objects(client, _):
    secret = client.secrets.get(client.secrets.create(name="key", data=b"hidden", labels={"a": "b"}).id)
    config = client.configs.get(client.api.create_config("page", b"shown", {"a": "b"})["ID"])
    network = client.networks.create("inner", driver="overlay", attachable=True, labels={"a": "b"}, options={"encrypted": ""},
        ipam=types.IPAMConfig(pool_configs=[types.IPAMPool(subnet="10.99.0.0/24", gateway="10.99.0.254")]))
    show("secret", lambda: secret.attrs)
    show("config", lambda: config.attrs)
    wait("its subnet", lambda: client.networks.get("inner").attrs["IPAM"]["Config"])
    show("network", lambda: [client.networks.get("inner").attrs[key] for key in ("Scope", "Driver", "Attachable", "IPAM", "Labels")])
    show("names", lambda: [names(client.secrets.list(filters={"name": "ke"})), names(client.configs.list(filters={"label": "a=b"})),
        names(client.networks.list(names=["inner"], filters={"scope": "swarm"}))])
    show("secret twice", lambda: client.secrets.create(name="key", data=b"other"))
    show("network twice", lambda: client.networks.create("inner", driver="overlay"))
    # The low-level client sends the networks outside of the task template.
    template = types.TaskTemplate(
        types.ContainerSpec("busybox", SLEEP, secrets=[types.SecretReference(secret.id, "key", "k", "1", "2", 0o400)],
            configs=[types.ConfigReference(config.id, "page", "/page")]),
        placement=types.Placement(constraints=["node.labels.none==1"]))
    client.api.create_service(template, name="user", networks=["inner"])
    show("user", lambda: client.services.get("user").attrs["Spec"]["TaskTemplate"]["ContainerSpec"])
    wait("its address", lambda: client.services.get("user").attrs["Endpoint"].get("VirtualIPs"))
    show("on the network", lambda: [each["NetworkID"] == network.id for each in client.services.get("user").attrs["Endpoint"]["VirtualIPs"]])
    show("remove what is in use", secret.remove)
    show("remove what is in use", config.remove)
    client.services.get("user").remove()
    show("removed", lambda: [secret.remove(), config.remove()])
    wait("the network to be free", lambda: client.api.tasks() == [])
    show("removed", network.remove)


def networks(client, _):
    """The low-level client writes networks beside the task template, and moves them into it in an update."""
    network = client.networks.create("beside", driver="overlay")
    template = types.TaskTemplate(types.ContainerSpec("busybox", SLEEP))
    none = types.ServiceMode("replicated", replicas=0)
    for version in ("auto", VERSION):
        api = docker.APIClient(f"unix://{socket}", version=version)
        service = client.services.get(api.create_service(template, name=f"at-{version[0]}", mode=none, networks=["beside"])["ID"])
        wait("its address", lambda: service.reload() or service.attrs["Endpoint"].get("VirtualIPs"))
        show("read back", lambda: api.inspect_service(service.id)["Spec"]["Networks"] == [{"Target": network.id}])
        show("created", lambda: service.attrs["Spec"])
        show("update", lambda: service.update(labels={"a": "b"}))
        service.reload()
        show("updated", lambda: [service.attrs["Spec"], service.attrs["PreviousSpec"]])
        service.remove()


def services(client, _):
    since = int(time.time())
    service = client.services.create("busybox:latest", ["/bin/busybox", "sh"], args=["-c", "echo out; echo err >&2; exec /bin/busybox sleep 1000"],
        name="web", labels={"a": "b"}, container_labels={"c": "d"}, env=["A=B"], workdir="/tmp", stop_grace_period=SECOND,
        constraints=["node.role==manager"], preferences=[("spread", "node.labels.zone")], platforms=[("x86_64", "linux")],
        mode=types.ServiceMode("replicated", replicas=1), resources=types.Resources(mem_reservation=50 << 20),
        restart_policy=types.RestartPolicy("on-failure", delay=SECOND, max_attempts=3),
        update_config=types.UpdateConfig(parallelism=2, monitor=SECOND, order="start-first"),
        endpoint_spec=types.EndpointSpec("vip", {8080: (80, "tcp", "host")}))

    def running(count):
        wait(f"{count} tasks", lambda: [each["Status"]["State"] for each in service.tasks({"desired-state": "running"})] == ["running"] * count)

    running(1)
    service.reload()
    show("service", lambda: service.attrs)
    show("with defaults", lambda: client.services.get("web", insert_defaults=True).attrs["Spec"])
    show("task", lambda: [service.tasks()[0][key] for key in ("Slot", "DesiredState", "Spec")])
    wait("its output", lambda: len(list(service.logs(stdout=True, stderr=True))) == 2)
    show("output", lambda: next(service.logs(stdout=True, follow=True, timestamps=True, details=True)).decode())
    show("no output chosen", lambda: list(service.logs()))
    show("update", lambda: service.update(env=["A=C"], labels={"x": "y"}, endpoint_spec=types.EndpointSpec("vip")))
    wait("the update", lambda: service.reload() or service.attrs.get("UpdateStatus", {}).get("State") == "completed")
    show("updated", lambda: [service.attrs["Spec"], service.attrs["PreviousSpec"]["Labels"], service.attrs["UpdateStatus"]["Message"]])
    show("scale", lambda: service.scale(2))
    running(2)
    service.reload()
    show("force", service.force_update)
    show("stale", lambda: client.api.update_service("web", 1, service.attrs["Spec"]["TaskTemplate"], "web"))
    service.reload()
    show("rename", lambda: service.update(name="other"))
    show("other mode", lambda: service.update(mode="global"))
    show("without its image", lambda: client.services.create("Not an image"))
    show("remove", service.remove)
    show("gone", lambda: client.services.get("web"))
    events = client.events(since=since, until=int(time.time()) + 1, decode=True, filters={"type": "service"})
    show("events", lambda: sorted({(each["Action"], each["Actor"]["Attributes"]["name"]) for each in events if each["Actor"]["ID"] == service.id}))


def lock(client, _):
    client.swarm.update(autolock_managers=True)
    show("key", lambda: client.swarm.get_unlock_key()["UnlockKey"])


def unlock(client, key):
    show("nodes while it is locked", client.nodes.list)
    show("a wrong key", lambda: client.swarm.unlock("SWMKEY-1-" + "A" * 43))
    show("unlock", lambda: client.swarm.unlock(key))
    show("nodes", lambda: len(client.nodes.list()))
    show("leave", lambda: client.swarm.leave(force=True))
    show("state", lambda: client.info()["Swarm"]["LocalNodeState"])


socket, part, argument = [*sys.argv[1:], ""][:3]
globals()[part](docker.DockerClient(f"unix://{socket}", version=VERSION), argument)
print(json.dumps(seen))
