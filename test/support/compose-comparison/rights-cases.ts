import { inside, inspect, type Case } from './case.js';

const status = (field: string, is: string) => inside(`sed -n 's/^${field}:\\s*//p' /proc/1/status | xargs`, is);

const NO_MKDIR = {
  defaultAction: 'SCMP_ACT_ALLOW',
  syscalls: [{ names: ['mkdir', 'mkdirat'], action: 'SCMP_ACT_ERRNO' }],
};

/** Only a privileged command has capabilities beyond the first 32. */
const RIGHTS = 'grep -q "^CapBnd:.00000000" /proc/self/status && echo plain || echo privileged';
const REPORT = `mkdir -p /dev/shm/hooks; echo $$(id -u) $$PWD $$OWN $$ADDED $$(${RIGHTS}) >>/dev/shm/hooks/log`;

/** The settings for which a stack file has no words. */
export const RIGHTS_CASES: Readonly<Record<string, Case>> = {
  'rights that are given up': {
    services: {
      hardened: {
        security_opt: ['no-new-privileges:true', 'seccomp=profile.json'],
        command: ['sh', '-c', 'mkdir /made 2>/tried; exec sleep 9999'],
        stop_signal: 'SIGKILL',
        group_add: ['4711'],
        dns_opt: ['timeout:7'],
        tmpfs: ['/run:size=1m,mode=1750,exec', '/plain:noexec'],
      },
    },
    files: { 'profile.json': JSON.stringify(NO_MKDIR) },
    observations: [
      status('NoNewPrivs', '1'),
      inside('cat /tried', "mkdir: can't create directory '/made': Operation not permitted"),
      inside('grep ^Groups /proc/1/status | grep -ow 4711', '4711'),
      inside('grep -o timeout:7 /etc/resolv.conf', 'timeout:7'),
      inside("grep -E ' /(run|plain) ' /proc/1/mounts | grep noexec | cut -d' ' -f2; stat -c %a /run", '/plain\n1750'),
    ],
  },
  "the machine's root and the engine's directory": {
    services: { collector: { volumes: ['/:/host:ro', '${ENGINE_DIR}/containers:/logs:ro'] } },
    observations: [
      inside('ls "/host$DIR" | grep -x compose.yaml', 'compose.yaml'),
      inside('ls /logs/*/hostname | grep -c -m 1 .', '1'),
    ],
  },
  'hooks with rights of their own': {
    services: {
      hooked: {
        user: '7',
        command: ['sleep', '9999'],
        stop_signal: 'SIGKILL',
        environment: { OWN: 'own' },
        healthcheck: { test: 'test -e /ready', interval: '1s', timeout: '30s', retries: 100 },
        post_start: [
          { command: `sh -c '${REPORT}'` },
          { command: ['sh', '-c', REPORT], user: '0', working_dir: '/www', environment: ['ADDED={{{x}} $$y'] },
          { command: ['sh', '-c', `${REPORT}; touch /ready`], user: '0', privileged: true },
        ],
      },
    },
    observations: [
      inside('cat /dev/shm/hooks/log', '7 / own plain\n0 /www own {{{x}} $y plain\n0 / own privileged'),
      inspect(
        ({ Config, HostConfig }) => [/ADDED/.test(JSON.stringify(Config)), HostConfig['Privileged']],
        [false, false],
      ),
    ],
  },
  'rights that are gained': {
    services: { unconfined: { security_opt: ['seccomp:unconfined', 'apparmor=unconfined', 'label=disable'] } },
    observations: [
      status('Seccomp', '0'),
      inspect(({ HostConfig }) => String(HostConfig['SecurityOpt']).includes('label=disable'), true),
    ],
  },
};
