// The descriptions in docs/reference/settings.md. Those of flags come from the programs' help.

const USER = 'you';
const REQUEST = 'you, in one request; it is not stored';
const MANAGERS = 'managers';

/** By the name after `com.swarmkit.`: the object that has the label, who sets it, and what it means. */
export const LABELS = {
  after: ['service', USER, 'jobs and services that its new tasks [wait for](start-order.md), such as `db,migrate`'],
  group: [
    'service',
    USER,
    'the services of a stack that have the same value [run on one node](groups.md), and move as one',
  ],
  'network-mode': [
    'container',
    USER,
    '`none`, or `service:NAME` for a [sidecar](groups.md#sidecars) in the network of another service. With `service:NAME:healthy` it waits until that is healthy',
  ],
  expose: [
    'container',
    USER,
    'ports that the engine lists for the container, where [proxies](groups.md#proxies-that-read-the-socket) find them, such as `80,7000-7005,53/udp`',
  ],
  host: [
    'service',
    USER,
    'the [host names](proxy.md#the-label) at which the proxy serves it, each as `NAME[:PORT][/PATH]`, such as `shop.example.org:8080`',
  ],
  'host.check': [
    'service',
    USER,
    'the path at which [its URLs are checked](sites.md#url-checks), such as `/health`, or `false` for no checks',
  ],
  'host.check-timeout': [
    'service',
    USER,
    'how long its URLs [may answer 5xx](sites.md#after-a-deployment-a-rollback-or-a-restore) after a deployment, from `5s` to `1h`',
  ],
  'host.auth': [
    'service',
    USER,
    'one of its secrets, with a line `USER:PASSWORD` for each user: its host names need [basic auth](proxy.md#basic-auth)',
  ],
  'host.http2': [
    'service',
    USER,
    '`true`, or ports: the proxy connects with [HTTP/2](proxy.md#grpc-and-http2), as gRPC needs',
  ],
  'host.sticky': ['service', USER, '`true`: a cookie [keeps each client with one task](proxy.md#sticky-sessions)'],
  'host.redirect': [
    'service',
    USER,
    'names that [redirect](proxy.md#redirects) to its first host name, such as `www.example.org`',
  ],
  'host.https': [
    'service',
    USER,
    '`false`: its host names use [plain HTTP](proxy.md#the-label), and get no certificate',
  ],
  proxy: ['container', MANAGERS, "the task is [the swarm's proxy](proxy.md), and gets the routes and their keys"],
  restart: [
    'service',
    USER,
    '`unless-completed`: a task that exits with 0 by itself [is not restarted](start-order.md#services-that-run-once)',
  ],
  'after.start-only': [
    'service',
    USER,
    'those names in `com.swarmkit.after` that [need only have started](start-order.md#slow-first-starts)',
  ],
  'first-start': [
    'container',
    USER,
    '`patient`: a new task is probed every second, and [is not stopped before it has been healthy](start-order.md#slow-first-starts). `strict` is the default of a swarm',
  ],
  'compose-defaults': [
    'service',
    '`swarmctl`',
    'the service has [the defaults with which it behaves as under Compose](compose.md#differences-that-a-service-keeps)',
  ],
  cron: [
    'service',
    USER,
    'the schedule of a [cron job](automation.md#cron-jobs): the five fields of a crontab, or `@hourly`, `@daily`, `@weekly`, `@monthly`, `@yearly`',
  ],
  'cron.zone': [
    'service',
    USER,
    "the schedule's time zone, such as `Europe/London`; default UTC. An ambiguous abbreviation gives a warning, because `BST`, for example, means Dhaka",
  ],
  'cron.overlap': [
    'service',
    USER,
    'if an earlier run has not ended: `skip` the new one (default), `replace` the earlier one, or `allow` both',
  ],
  'cron.tasks': ['service', USER, 'how many tasks each run of the cron job has; default 1'],
  'cron.deadline': [
    'service',
    USER,
    'time limit of a run, including waits and retries, in `d`, `h`, `m` and `s`, such as `1h30m`; default none. An invalid value gives only a warning',
  ],
  'stack.revisions': ['service', USER, 'how many [revisions](deployments.md#revisions) of its stack to keep'],
  'stack.on-failure': ['service', USER, '`rollback`: a failed update rolls back its whole deployment'],
  versions: [
    'secret, config',
    USER,
    'allows its [content to change](automation.md#changed-secrets-and-configs). The value is the number of versions to keep',
  ],
  alerts: ['service', USER, '`off`: send no [alerts](alerts.md) about it'],
  publish: [
    'container',
    USER,
    '[ports on one address](ports.md#a-port-on-one-address) of the node, such as `127.0.0.1:8080:80`',
  ],
  'client-ip': [
    'container',
    USER,
    "`keep` or `prefer`: tasks see [the client's address](ports.md#the-clients-address) through the routing mesh. `hide` is the default, except in Compose projects",
  ],
  ipv6: [
    'container',
    USER,
    "`true`, or a list such as `443,53/udp`: these ports of the routing mesh also [answer over IPv6](ports.md#ipv6). With `proxy-protocol`, all do, and a header carries the client's address",
  ],
  listen: [
    'container',
    USER,
    "`hostname`: published TCP ports are forwarded to [the hostname's address](ports.md#a-server-on-its-hostnames-address)",
  ],
  address: [
    'container',
    USER,
    "`keep`, or IPv4 addresses: the task has [the service's address](networks.md#a-task-with-its-services-address) itself, from its start",
  ],
  'reserved-addresses': ['network', USER, 'addresses that only a service that names them gets'],
  rebalance: [
    'service, cluster',
    USER,
    "`on-join`: [rebalance](placement.md#rebalance) 30 seconds after a node becomes ready. A service's value overrides the cluster's",
  ],
  devices: [
    'container',
    USER,
    '[devices](devices.md) of the node, such as `/dev/ttyUSB0:/dev/zigbee:rw`, with commas between them',
  ],
  gpus: [
    'container',
    USER,
    'the number of [GPUs](devices.md#gpus) that each task has to itself, or `all` to share them',
  ],
  privileged: ['container', USER, '`true`: run [privileged](devices.md), on nodes that allow it'],
  'post-start': [
    'container',
    '`swarmctl`',
    '`true` or `privileged`: run the [hooks](compose.md#hooks) in the variable `SWARM_POST_START`',
  ],
  'can.': [
    'engine',
    'nodes',
    'a feature that the node supports or allows. Tasks that need the feature run only on such nodes. The id `protocol` has a number, which rises with each release',
  ],
  disk: ['engine', 'nodes', '`full`: the node [gets no new tasks](disks.md#full-disks). `low`: none of previews'],
  failures: [
    'engine',
    'nodes',
    'the features that have [failed](findings.md#nodes-and-managers) on the node, and since when',
  ],
  'log-fault': [
    'engine',
    'nodes',
    '`damaged`, `outdated` or `diverged`: the manager waits for [`swarmd recover`](recovery.md)',
  ],
  'disk.free': ['engine', 'nodes', 'roughly how much space is left, while the disk counts as full'],
  'keep-images': [
    'cluster',
    '`swarmctl cluster update`',
    'how long nodes [keep unneeded images](disks.md): `168h`, or `forever`',
  ],
  logs: ['container', USER, '`off`: nodes [store no logs](logs.md#what-is-stored) of its tasks'],
  'keep-logs': ['cluster', '`swarmctl cluster update`', 'how long nodes [store logs](logs.md#limits): `14d`'],
  'keep-logs-size': ['cluster', '`swarmctl cluster update`', 'the bytes that stored logs may take on each node'],
  'damaged-logs': ['engine', 'nodes', 'the path of a damaged file of stored logs, which the node has set aside'],
  'network-options': [
    'cluster',
    '`swarmctl cluster update`',
    'the [options that new overlay networks get](encryption.md), such as `encrypted`',
  ],
  move: ['service', USER, '`start-first`, `stop-first` or `never`: overrides the update order when tasks are moved'],
  data: ['service', USER, '`stay`: its tasks [stay with their local volumes](volumes.md)'],
  backup: ['volume', USER, 'in a Compose project: the schedule of its [backups](volume-backups.md), as for a cron job'],
  'backup.test': [
    'volume',
    USER,
    'the schedule of its [restore tests](restores.md#automatic-tests), or `off`; default weekly',
  ],
  'backup.keep': [
    'volume',
    USER,
    'which snapshots of its backups to keep; default `last=10,daily=7,weekly=4,monthly=6`',
  ],
  'backup.pause': ['volume', USER, 'the maximum pause of its containers for a backup (default `3s`), or `off`'],
  'backup.changing': [
    'volume',
    USER,
    'what happens if files keep changing during a backup: `fail` (default) or `allow`',
  ],
  'backup.dump': [
    'volume',
    USER,
    "a shell command that writes the volume's [dump](volume-backups.md#your-own-commands) to its output",
  ],
  'backup.load': ['volume', USER, 'a shell command that reads any dump of the volume from its input'],
  'backup.pipe': ['container', MANAGERS, "`dump` or `load`: the node connects this task's restic with a database"],
  'backup.of': ['service', '`swarmctl`, or you', 'the volume that this cron job mounts and backs up'],
  'container-name': [
    'service',
    USER,
    'the name by which `docker exec`, `logs` and `cp` [find its single replica](exec.md#by-container_name)',
  ],
  'data.keep': [
    'service',
    USER,
    "whether the single replica of a stack's service keeps [the volumes of its image](compose.md#volumes-of-images), and whether a [spread service](volumes.md#spread-services) stays with its own volumes. The default is `true` in a Compose project, and `false` elsewhere. The leader also marks the mounts of those volumes with it",
  ],
  'data.shared': [
    'service',
    USER,
    '`true`: the old and the new task of an update may both write to its volumes. So may its replicas and other services, even on [the files of a database](volumes.md#one-server-for-a-database)',
  ],
  drain: [
    'node',
    'you, or `swarmctl node drain --wait`',
    'on a paused node: [move its tasks, then drain it](placement.md#drain-a-node-without-downtime)',
  ],
  ssh: ['node', '`swarmctl node add`', "the machine's ssh address, for the [test of the ports](node-add.md#ports)"],
  hold: ['cluster', '`swarmctl cluster hold`', 'all [automation](automation.md) is paused. The value says since when'],
  plan: ['service', REQUEST, '`true`: [show what the request would do](swarmctl.md#plan-a-change), and change nothing'],
  'cron.run': ['service', REQUEST, '`now`: start a run of this cron job'],
  'stack.rollback': ['service', REQUEST, 'roll its stack back to this revision'],
  auto: ['service', MANAGERS, 'why a manager changed or created it'],
  fallback: ['service', MANAGERS, 'the old versions of secrets and configs that it uses because an update failed'],
  'cron.since': ['service', MANAGERS, 'the cron job starts no run that was scheduled for this time or earlier'],
  'cron.of': ['cron run', MANAGERS, 'the cron job that it belongs to'],
  'one-off.of': [
    'job of a one-off command',
    '`swarmctl stack run`, `data snapshots`, `data restore`',
    'the service whose settings the command uses; empty for the jobs that read backups',
  ],
  'one-off.by': ['job of a one-off command', MANAGERS, 'the user who has started it, and with which certificate'],
  'cron.time': ['cron run', MANAGERS, 'its scheduled time, or `by hand`'],
  'cron.stopped': ['cron run', MANAGERS, 'why it was stopped'],
  version: ['secret, config', MANAGERS, 'the version number of its content'],
  'version.of': ['secret, config', MANAGERS, 'on an old version: the name of the secret or config that it belongs to'],
  ignored: ['secret, config', MANAGERS, 'which parts of the last request had no effect'],
  waits: ['task', MANAGERS, 'what the task of a new service [waits for](start-order.md) before it starts'],
  'move.from': ['task', MANAGERS, 'on a task that was moved to another node: the id of the task that it replaces'],
  prune: [
    'container',
    'nodes',
    'marks a temporary container that keeps a running [prune](disks.md#docker-prune) from removing an image or volume',
  ],
  'move.reason': ['task', MANAGERS, 'why the task was moved: `drain`, `rebalance` or `data`'],
  'data.move': ['local volume, container', 'nodes', 'the [move of a volume](volumes.md#move-a-volume) that created it'],
  folders: [
    'container',
    '`swarmctl stack deploy`',
    'the volumes that stand for [folders of a project](folders.md), and that the node fills',
  ],
  tracked: ['config', '`swarmctl stack deploy`', 'whether git tracked the file of the project that it holds'],
  'data.copy': [
    'local volume',
    '`swarmctl stack deploy`',
    'marks a read-only copy of a folder, of which each node has its own',
  ],
  'data.directory': [
    'local volume',
    '`swarmctl stack deploy`',
    "marks a volume that is bound to a project's folder on a manager",
  ],
  'image-volume': [
    'local volume',
    '`swarmctl stack deploy`',
    "marks a volume that was created for an [image's `VOLUME`](compose.md#volumes-of-images)",
  ],
  preview: ['container, volume', MANAGERS, 'it is part of a [preview](previews.md)'],
  'stack.number': ['revision', MANAGERS, 'its number'],
  'stack.state': ['revision', MANAGERS, '`new`, `good` or `failed`'],
  'stack.from': ['revision', MANAGERS, 'the revision that it restored'],
  'stack.unproven': [
    'revision',
    MANAGERS,
    'the revision has run, but not long enough to count as good. Its `stack.state` says `good` already',
  ],
  'attachment.': ['container', '`swarmd`', 'marks a standalone container with the id of its network attachment'],
  dns: ['container', 'older releases of `swarmd`', 'its original DNS servers, separated by commas'],
};

/** Variables that the programs read: which programs, and what for. */
export const VARIABLES = {
  SWARM_CONTEXT: ['`swarmctl`', 'default for `--context`'],
  SWARM_SOCKET: ['`swarmctl`', 'default for `--socket`'],
  COMPOSE_DISABLE_ENV_FILE: [
    '`swarmctl stack deploy`',
    'as in Compose, `.env` is not read. Stored variables still count',
  ],
  COMPOSE_ENV_FILES: ['`swarmctl stack deploy`', 'files in place of `.env`. Stored variables override them'],
  COMPOSE_FILE: [
    '`swarmctl stack deploy`',
    'default for `--file`. The other variables of Compose and docker apply too',
  ],
  SUDO_USER: [
    '`swarmctl stack deploy`',
    'if it is set, as under sudo, a project is refused if it uses an unset variable or a missing bind source below `/root`',
  ],
  DOCKER_CONFIG: ['`swarmctl stack deploy`', 'the folder with the logins and plugins of the docker command'],
  BUILDX_BUILDER: [
    '`swarmctl stack deploy`',
    'the builder; default: the one that `docker buildx use` chose for the context',
  ],
  BUILDX_CONFIG: ['`swarmctl stack deploy`', 'the folder in which Buildx remembers that choice'],
  DOCKER_AUTH_CONFIG: [
    '`swarmctl stack deploy`',
    'logins for `--with-registry-auth`, as the docker command takes them',
  ],
  USERPROFILE: ['`swarmctl stack deploy`', 'location of `~/.docker` if `HOME` is not set'],
  DOCKER_HOST: ['`swarmctl image push`, `swarm engine`', 'the engine or manager to connect to'],
  DOCKER_TLS_VERIFY: ['`swarmd`, `swarm engine`', 'if not empty, connect to a `tcp://` engine or manager with TLS'],
  DOCKER_CERT_PATH: [
    '`swarmd`, `swarm engine`',
    'directory of `ca.pem`, `cert.pem` and `key.pem`; default `~/.docker`',
  ],
  LISTEN_FDS: ['`swarmd`', 'socket activation for `--engine-api fd://`: the number of sockets'],
  LISTEN_PID: ['`swarmd`', 'socket activation: the id of the process that the sockets are meant for'],
  NODE_EXTRA_CA_CERTS: ['`swarmd`', 'file with the private CA of an alert receiver'],
  SWARM_DISCOVERY: ['`swarm`', 'default for the discovery argument of `manage`, `list` and `join`'],
  SWARM_HOST: ['`swarm manage`', 'default for `--host`; separate several by commas'],
  SWARM_ADVERTISE: ['`swarm manage`, `swarm join`', 'default for `--advertise`'],
  SWARM_HUB: ['`swarm create`', 'default for `--hub`'],
  CONSUL_HTTP_TOKEN: ['`swarm`', 'token for discovery through Consul'],
  DEBUG: ['`swarm`', '`1` or `true`: same as `--debug`'],
  HTTP_PROXY: ['`swarm manage`', 'only shown in `docker info`; the lower-case name takes precedence'],
  HTTPS_PROXY: ['`swarm manage`', 'like `HTTP_PROXY`'],
  NO_PROXY: ['`swarm manage`', 'like `HTTP_PROXY`'],
  HOME: ['`swarmd`, `swarm`', 'location of `~/.docker` and `~/.swarm`'],
  MALLOC_ARENA_MAX: ['all', "number of glibc's memory pools; default 1"],
};

/** Variables that tasks get: from which executors, and with what value. */
export const TASK_VARIABLES = {
  'DOCKER_RESOURCE_<KIND>': ['both', 'its generic resources of that kind'],
  PORT: ['process', 'its first published port'],
  'PORT_<TARGET>': ['process', 'the published port for that target port'],
  SWARM_SECRETS_DIR: ['process', 'directory of its secrets'],
  SWARM_CONFIGS_DIR: ['process', 'directory of its configs'],
  SWARM_VOLUMES_DIR: ['process', 'directory of its cluster volumes'],
  PATH: ['process', "Docker's default search path"],
  HOME: ['process', 'its home directory'],
  HOSTNAME: ['process', 'its hostname'],
};

/** The pages with the rules behind the commands of swarmctl. */
export const PAGES_OF_NOUNS = {
  stack:
    '[Compose keys](compose.md), [deployments](deployments.md), [previews](previews.md), [takeovers](takeovers.md), [stop and start](stops.md), and [exec and cp](exec.md)',
  service: '[updates, logs and plans](swarmctl.md#service), and [cron jobs](automation.md#cron-jobs)',
  data: '[local volumes](volumes.md), [their backups](volume-backups.md) and [restores](restores.md)',
  proxy: '[the proxy](proxy.md)',
  certificate: '[certificates for host names](certificates.md)',
  secret: '[changed secrets and configs](automation.md#changed-secrets-and-configs)',
  image: '[which nodes get an image](swarmctl.md#image)',
  registry: '[registry logins](images.md)',
  node: '[node add and node upgrade](node-add.md), [drains](placement.md#drain-a-node-without-downtime) and [old images](disks.md)',
  cluster: '[the doctor](swarmctl.md#doctor), [backups of the swarm](swarm-backups.md) and [encryption](encryption.md)',
  dashboard: '[the dashboard](dashboard.md)',
  alert: '[alerts](alerts.md)',
  user: '[users](users.md)',
  audit: '[the audit log](users.md#audit)',
  task: '[exec and cp](exec.md), and [why a task is where it is](swarmctl.md#why-is-a-task-where-it-is)',
  network: '[overlay networks](networks.md)',
  volume: '[cluster volumes](cluster-volumes.md)',
  resource: '[objects of your own](swarmctl.md#extension-resource)',
  watch: '[its output](swarmctl.md#watch)',
};
