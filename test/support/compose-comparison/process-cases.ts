import { IDLE, inside, inspect, variable, type Case } from './case.js';

const status = (field: string, is: string) => inside(`sed -n 's/^${field}:\\s*//p' /proc/1/status | xargs`, is);

const DOCKERFILE = `FROM busybox
RUN --mount=type=secret,id=npm cat /run/secrets/npm >/built
RUN mkdir -m 755 /cache && mkdir /filled && echo image >/filled/file
ENV OF_IMAGE=image UNSET=image
ENTRYPOINT ["false"]
`;

/** The process, its limits and its image. The shell that deploys has HTTP_PROXY and FROM_SHELL. */
export const PROCESS_CASES: Readonly<Record<string, Case>> = {
  'variables and an own image': {
    services: {
      built: {
        build: { context: 'app', secrets: ['npm'], network: 'none' },
        entrypoint: [],
        environment: {
          TEXT: "a b\t'ü' $$HOME {{x}} #=",
          NUMBER: 1.5,
          HTTP_PROXY: '',
          UNSET: null,
          FROM_SHELL: null,
          DEFAULTED: '${NOT_SET:-default}',
          OF_DOT_ENV: '${DOT}',
        },
        env_file: 'more.env',
        tmpfs: ['/cache:mode=1777,size=1m'],
        volumes: [
          { type: 'volume', source: 'copied', target: '/filled', volume: { nocopy: true } },
          { type: 'tmpfs', target: '/private', tmpfs: { size: '2m', mode: 0o750 } },
        ],
      },
    },
    top: { secrets: { npm: { file: 'npm.txt' } }, volumes: { copied: {} } },
    files: {
      'app/Dockerfile': DOCKERFILE,
      'npm.txt': 'token',
      'more.env': 'MORE="x y"\nNUMBER=2\n',
      '.env': "DOT=dot\ndb-password='se$ame'\n",
    },
    observations: [
      variable('TEXT', "TEXT=a b\t'ü' $HOME {{x}} #="),
      variable('NUMBER', 'NUMBER=1.5'),
      variable('HTTP_PROXY', 'HTTP_PROXY='),
      variable('UNSET', ''),
      variable('OF_IMAGE', 'OF_IMAGE=image'),
      variable('FROM_SHELL', 'FROM_SHELL=shell'),
      variable('DEFAULTED', 'DEFAULTED=default'),
      variable('OF_DOT_ENV', 'OF_DOT_ENV=dot'),
      variable('MORE', 'MORE=x y'),
      inside('cat /built; ls /run/secrets /filled 2>/dev/null', 'token/filled:'),
      inside('stat -c %a /cache /private | xargs', '1777 750'),
      inside("df /cache /private | awk 'NR > 1 { print $2 }' | xargs", '1024 2048'),
    ],
  },
  'a confined process': {
    services: {
      confined: {
        entrypoint: ['sleep'],
        command: ['9999'],
        user: '1000:50',
        working_dir: '/www',
        cap_add: ['NET_ADMIN'],
        cap_drop: ['ALL'],
        read_only: true,
        tty: true,
        stdin_open: true,
        oom_score_adj: 300,
        sysctls: { 'net.core.somaxconn': 777 },
        ulimits: { nofile: { soft: 500, hard: 600 }, core: 0 },
        shm_size: '3m',
        isolation: 'default',
        platform: `linux/${process.arch === 'x64' ? 'amd64' : process.arch}`,
        pull_policy: 'never',
      },
    },
    observations: [
      inside("tr '\\0' ' ' </proc/1/cmdline; readlink /proc/1/cwd", 'sleep 9999 /www'),
      status('Uid', '1000 1000 1000 1000'),
      status('Gid', '50 50 50 50'),
      status('CapBnd', '0000000000001000'),
      inside('touch /file', 'touch: /file: Read-only file system'),
      inside('readlink /proc/1/fd/0', '/dev/pts/0'),
      inside('cat /proc/1/oom_score_adj /proc/sys/net/core/somaxconn | xargs', '300 777'),
      inside("grep -E 'core|open' /proc/1/limits | xargs", 'Max core file size 0 0 bytes Max open files 500 600 files'),
      inside("df /dev/shm | awk 'NR > 1 { print $2 }'; stat -c %a /dev/shm", '3072\n1777'),
      inspect(({ Config }) => Config['OpenStdin'], true),
    ],
  },
  'limits, labels and the end': {
    services: {
      limited: {
        extends: { file: 'base.yaml', service: 'base' },
        profiles: ['on'],
        attach: false,
        init: true,
        develop: { watch: [{ path: 'app', action: 'rebuild' }] },
        cpus: 0.5,
        mem_limit: '64m',
        mem_reservation: '16m',
        pids_limit: 50,
        labels: { price: '$$5' },
        label_file: 'labels.txt',
        logging: { driver: 'json-file', options: { 'max-size': '1m' } },
        stop_signal: 'SIGUSR1',
        stop_grace_period: '1m3s',
        credential_spec: { file: 'windows.json' },
      },
      off: { profiles: ['off'] },
    },
    top: { version: '3.9', name: '${NAME}' },
    files: { 'base.yaml': 'services: { base: { working_dir: /tmp } }', 'labels.txt': 'filed=yes\n' },
    observations: [
      inside('cat /proc/1/comm; readlink /proc/1/cwd', 'docker-init\n/tmp'),
      inspect(({ HostConfig: host }) => [host['NanoCpus'], host['Memory'], host['PidsLimit']], [5e8, 2 ** 26, 50]),
      {
        ...inspect(({ HostConfig }) => HostConfig['MemoryReservation'], 2 ** 24),
        differs: { is: '0', noted: 'services.limited.mem_reservation' },
      },
      inspect(({ Config: { Labels } }) => [Labels['price'], Labels['filed']], ['$5', 'yes']),
      inspect(({ HostConfig }) => HostConfig['LogConfig'], { Type: 'json-file', Config: { 'max-size': '1m' } }),
      inspect(({ Config }) => [Config['StopSignal'], Config['StopTimeout']], ['SIGUSR1', 63]),
    ],
  },
  'hardware, and the network of the host': {
    services: {
      mighty: { privileged: true, network_mode: 'host', command: ['httpd', '-f', '-p', '${P}09', '-h', '/etc'] },
    },
    observations: [
      inside('ls /dev/kmsg', '/dev/kmsg'),
      { outside: 'wget -qO- $HOST:${P}09/group | head -c 4', is: 'root' },
    ],
  },
  'the processes of the host': {
    services: { 'host-processes': { pid: 'host' } },
    observations: [inside('cat /proc/[0-9]*/comm 2>/dev/null | grep -x dockerd | head -1', 'dockerd')],
  },
  'a device, and limits under deploy': {
    services: {
      device: {
        devices: ['/dev/zero:/dev/mine:r'],
        deploy: { resources: { limits: { cpus: '0.25', memory: '32m', pids: 40 } } },
      },
    },
    observations: [
      inside('stat -c %t,%T /dev/mine', '1,5'),
      inspect(({ HostConfig: host }) => [host['NanoCpus'], host['Memory'], host['PidsLimit']], [25e7, 2 ** 25, 40]),
    ],
  },
};

const logs = (name: string, then: string) => ({
  command: ['sh', '-c', `echo run >>/log/${name}; ${then}`],
  volumes: ['./log:/log'],
  network_mode: 'host',
});

const secondRunStays = (name: string, code: number) =>
  logs(name, `[ $$(wc -l </log/${name}) -gt 1 ] && exec sleep 9999; exit ${code}`);

/** What runs once, and what comes first. When `always` and `failing` run again, the others would have too. */
export const ORDER_CASE: Case = {
  services: {
    last: {
      command: ['sh', '-c', `cat /log/migrate /log/slow >/seen; ${IDLE[2]}`],
      volumes: ['./log:/log'],
      depends_on: {
        migrate: { condition: 'service_completed_successfully' },
        slow: { condition: 'service_healthy', restart: true },
        never: { condition: 'service_started' },
        once: { condition: 'service_started' },
        failing: { condition: 'service_started', required: false },
      },
    },
    migrate: logs('migrate', 'true'),
    once: logs('once', 'true'),
    never: { ...logs('never', 'true'), restart: 'no' },
    always: { ...secondRunStays('always', 0), restart: 'always' },
    failing: { ...secondRunStays('failing', 1), restart: 'on-failure:3' },
    slow: {
      ...logs('slow', 'exec sleep 9999'),
      healthcheck: { test: 'test -e /log/slow', interval: '1s', timeout: '30s', retries: 30 },
    },
  },
  observations: [
    inside('xargs </seen', 'run run'),
    inside('cd /log; grep -c run * | xargs', 'always:2 failing:2 migrate:1 never:1 once:1 slow:1'),
  ],
  named: ['services.last.depends_on.slow.restart'],
};
