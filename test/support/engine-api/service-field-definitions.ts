/** A service definition for the Engine API, and the expected state of its task. */
export interface FieldDefinition {
  readonly name: string;
  /** Expected state of the task. */
  readonly ends: 'running' | 'rejected' | 'failed' | 'complete';
  /** Whether the container gets a network of its own. That takes more time than all other fields together. */
  readonly hasNetwork?: boolean;
  readonly container: Readonly<Record<string, unknown>>;
  readonly task?: Readonly<Record<string, unknown>>;
  readonly service?: Readonly<Record<string, unknown>>;
  /** A command to run in the container. Its output is compared too. */
  readonly look?: string;
}

const MS = 1_000_000;
const SLEEP = { Command: ['sh', '-c', 'trap "exit 0" TERM; sleep 1000 & wait'] };

/** Services that together use every service field in API 1.41 that Linux supports. */
export const FIELD_DEFINITIONS: readonly FieldDefinition[] = [
  {
    name: 'process',
    ends: 'running',
    hasNetwork: true,
    container: {
      Labels: { inner: 'yes', 'com.docker.swarm.task.id': 'not this' },
      Command: ['sh', '-c'],
      Args: ['exec sleep 1000'],
      Hostname: 'h-{{.Service.Name}}-{{.Task.Slot}}',
      Env: ['A=b', 'EMPTY=', 'NODE={{.Node.Hostname}}', 'LABEL={{index .Service.Labels "a"}}', 'FROM_IMAGE'],
      Dir: '/work',
      User: 'nobody',
      Groups: ['staff', '1234'],
    },
    service: { Labels: { a: 'b' } },
    look: 'hostname; pwd; env | grep -v -e HOME= -e PATH= | sort; cat /proc/self/status | grep -e Groups -e Uid -e Gid',
  },
  { name: 'arguments', ends: 'running', container: { Args: ['sleep', '1000'] } },
  {
    name: 'terminal',
    ends: 'running',
    container: {
      ...SLEEP,
      TTY: true,
      OpenStdin: true,
      ReadOnly: true,
      Init: true,
      StopSignal: 'SIGINT',
      StopGracePeriod: 1500 * MS,
      Isolation: 'default',
    },
    look: 'touch /x 2>&1; cat /proc/1/comm',
  },
  {
    name: 'mounts',
    ends: 'running',
    container: {
      ...SLEEP,
      Init: false,
      Mounts: [
        { Type: 'bind', Source: '/etc', Target: '/m/ro', ReadOnly: true, BindOptions: { Propagation: 'rslave' } },
        { Type: 'bind', Source: '/usr', Target: '/m/bind', BindOptions: { NonRecursive: true } },
        {
          Type: 'volume',
          Source: 'vol-{{.Service.Name}}',
          Target: '/m/volume',
          VolumeOptions: {
            NoCopy: true,
            Labels: { l: '{{.Task.Slot}}' },
            DriverConfig: { Name: 'local', Options: { type: 'tmpfs', device: 'tmpfs', o: 'size=1m' } },
          },
        },
        { Type: 'volume', Source: 'plain', Target: '/m/plain', ReadOnly: true },
        { Type: 'volume', Target: '/m/anonymous' },
        { Type: 'tmpfs', Target: '/m/tmp', TmpfsOptions: { SizeBytes: 1_048_576, Mode: 0o1770 } },
        { Type: 'tmpfs', Target: '/m/tmp-plain', ReadOnly: true },
      ],
    },
    look: 'grep " /m/" /proc/mounts | cut -d " " -f 2-4 | sed s/relatime,.*//; stat -c %a /m/tmp',
  },
  {
    name: 'resources',
    ends: 'running',
    container: {
      ...SLEEP,
      Ulimits: [
        { Name: 'nofile', Soft: 100, Hard: 200 },
        { Name: 'core', Soft: 0, Hard: -1 },
      ],
    },
    task: {
      Resources: {
        Limits: { NanoCPUs: 500_000_000, MemoryBytes: 33_554_432, Pids: 50 },
        Reservations: {
          NanoCPUs: 100_000_000,
          MemoryBytes: 8_388_608,
          GenericResources: [
            { DiscreteResourceSpec: { Kind: 'ssd', Value: 2 } },
            { DiscreteResourceSpec: { Kind: 'gpu', Value: 2 } },
          ],
        },
      },
    },
    look: 'grep -e "open files" -e "core file" /proc/1/limits; env | grep DOCKER_RESOURCE | sort',
  },
  {
    name: 'logging',
    ends: 'running',
    container: SLEEP,
    task: { LogDriver: { Name: 'json-file', Options: { 'max-size': '1m', labels: 'x' } } },
  },
  { name: 'silent', ends: 'running', container: SLEEP, task: { LogDriver: { Name: 'none' } } },
  {
    name: 'rights',
    ends: 'running',
    hasNetwork: true,
    container: {
      ...SLEEP,
      CapabilityAdd: ['CAP_NET_ADMIN', 'CAP_SYS_PTRACE'],
      CapabilityDrop: ['CAP_CHOWN', 'CAP_MKNOD'],
      Sysctls: { 'net.ipv4.ip_unprivileged_port_start': '0' },
      Privileges: { SELinuxContext: { Disable: true, User: 'u', Role: 'r', Type: 't', Level: 'l' } },
    },
    look: 'grep CapEff /proc/self/status; cat /proc/sys/net/ipv4/ip_unprivileged_port_start',
  },
  {
    name: 'names',
    ends: 'running',
    hasNetwork: true,
    container: {
      ...SLEEP,
      Hosts: ['10.1.1.1 first alias', '10.1.1.2 second', '::1 third', 'alone'],
      DNSConfig: { Nameservers: ['10.2.2.2'], Search: ['example.test'], Options: ['ndots:2'] },
    },
    look: 'cat /etc/resolv.conf | grep -v "^#"; grep -e first -e second -e third /etc/hosts',
  },
  {
    name: 'healthy',
    ends: 'running',
    container: {
      ...SLEEP,
      Healthcheck: {
        Test: ['CMD-SHELL', 'true'],
        Interval: 300 * MS,
        Timeout: 5000 * MS,
        StartPeriod: 1000 * MS,
        Retries: 4,
      },
    },
  },
  {
    name: 'unchecked',
    ends: 'running',
    hasNetwork: true,
    container: { ...SLEEP, Healthcheck: { Test: ['NONE'] }, DNSConfig: {} },
  },
  {
    name: 'payloads',
    ends: 'running',
    container: {
      ...SLEEP,
      Env: ['WHO=me'],
      Secrets: [
        { SecretID: '$secret', SecretName: 'sec', File: { Name: 'plain', UID: '65534', GID: '50', Mode: 0o440 } },
        { SecretID: '$other', SecretName: 'other', File: { Name: '/abs/../plain', UID: '0', GID: '0', Mode: 0 } },
      ],
      Configs: [
        { ConfigID: '$config', ConfigName: 'cfg', File: { Name: '/etc/app.conf', UID: '1', GID: '2', Mode: 0o444 } },
        { ConfigID: '$bytes', ConfigName: 'bytes', File: { Name: 'top/file', UID: '0', GID: '0', Mode: 0o2400 } },
      ],
    },
    look: `for f in /run/secrets/plain /plain /etc/app.conf /top/file; do stat -c '%u %g %a' $f; cat $f; echo; done`,
  },
  {
    name: 'ports',
    ends: 'running',
    hasNetwork: true,
    container: SLEEP,
    service: {
      EndpointSpec: {
        Mode: 'vip',
        Ports: [
          { Name: 'web', Protocol: 'tcp', TargetPort: 80, PublishedPort: 18_080, PublishMode: 'host' },
          { Protocol: 'udp', TargetPort: 53, PublishedPort: 15_353, PublishMode: 'host' },
        ],
      },
    },
  },
  {
    name: 'policies',
    ends: 'running',
    container: SLEEP,
    task: {
      RestartPolicy: { Condition: 'on-failure', Delay: 3000 * MS, MaxAttempts: 7, Window: 9000 * MS },
      ForceUpdate: 4,
    },
    service: {
      UpdateConfig: {
        Parallelism: 2,
        Delay: MS,
        FailureAction: 'rollback',
        MaxFailureRatio: 0.3,
        Order: 'start-first',
      },
      RollbackConfig: { Parallelism: 0, FailureAction: 'continue', MaxFailureRatio: 0.25, Order: 'stop-first' },
    },
  },
  {
    name: 'direct',
    ends: 'running',
    container: SLEEP,
    look: 'test -e /sys/class/net/docker0 && echo the host',
  },
  {
    name: 'placed',
    ends: 'running',
    container: { ...SLEEP, Mounts: [{ Type: 'bind', Source: '/etc', Target: '/e', Consistency: 'cached' }] },
    task: {
      Placement: {
        Constraints: ['node.hostname==$node', 'node.platform.os==linux', 'engine.labels.none!=some'],
        Preferences: [{ Spread: { SpreadDescriptor: 'node.labels.zone' } }],
        Platforms: [{ OS: 'linux' }],
        MaxReplicas: 2,
      },
    },
  },
  { name: 'no-image', ends: 'rejected', container: { Image: 'nothing.invalid/here:1' } },
  { name: 'no-program', ends: 'failed', container: { Command: ['/no/program'] } },
  {
    name: 'no-source',
    ends: 'failed',
    container: { ...SLEEP, Mounts: [{ Type: 'bind', Source: '/no/source', Target: '/x' }] },
  },
  {
    name: 'relative-target',
    ends: 'rejected',
    container: { ...SLEEP, Mounts: [{ Type: 'tmpfs', Target: 'x' }] },
  },
  {
    name: 'credentials',
    ends: 'rejected',
    container: { ...SLEEP, Privileges: { CredentialSpec: { File: 'spec.json' } } },
  },
  { name: 'exit-three', ends: 'failed', container: { Command: ['sh', '-c', 'exit 3'] } },
  { name: 'exit-zero', ends: 'complete', container: { Command: ['true'] } },
];
