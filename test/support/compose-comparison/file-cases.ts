import { inside, type Case } from './case.js';

const READ_ONLY = 'Read-only file system';

/** Mounts, secrets and configs. The volume NAME-outer exists, and has the file `sub/file`. */
export const FILE_CASES: Readonly<Record<string, Case>> = {
  mounts: {
    services: {
      mounts: {
        volumes: [
          './made:/made',
          { type: 'bind', source: './kept', target: '/kept', read_only: true, consistency: 'cached' },
          { type: 'bind', source: './kept', target: '/labelled', bind: { propagation: 'rprivate', selinux: 'z' } },
          { type: 'bind', source: './asked', target: '/asked', bind: { create_host_path: true } },
          { type: 'volume', source: 'outer', target: '/part', volume: { subpath: 'sub' } },
          'named:/named',
          'named:/twin:ro',
          'memory:/memory',
          '/anonymous',
        ],
        tmpfs: '/scratch',
      },
    },
    top: {
      volumes: {
        outer: { external: true, name: '${NAME}-outer' },
        named: { name: '${NAME}-own', driver: 'local', labels: { a: 'b' } },
        memory: { driver_opts: { type: 'tmpfs', device: 'tmpfs', o: 'size=1m,uid=7' } },
      },
    },
    files: { 'kept/file': 'kept' },
    observations: [
      inside('touch /made/a /asked/b /anonymous/c /scratch/d && echo written', 'written'),
      { onHost: 'cd "$DIR"; ls made/* asked/* | xargs', is: 'asked/b made/a' },
      inside('cat /kept/file /labelled/file; touch /kept/file', `keptkepttouch: /kept/file: ${READ_ONLY}`),
      inside('ls /part', 'file'),
      inside('echo same >/named/f; cat /twin/f; touch /twin/f', `same\ntouch: /twin/f: ${READ_ONLY}`),
      inside('grep " /named " /proc/1/mountinfo | grep -c "/$NAME-own/"', '1'),
      inside('stat -c %u /memory', '7'),
      inside(
        'awk \'$2 == "/scratch" { print $3, $4 }\' /proc/1/mounts | cut -d, -f1-4',
        'tmpfs rw,nosuid,nodev,noexec',
      ),
    ],
  },
  'secrets and configs': {
    services: {
      payloads: {
        secrets: [
          'plain',
          'dashed',
          { source: 'plain', target: 'renamed' },
          { source: 'dashed', target: '/etc/key', uid: '7', gid: '8', mode: 0o440 },
        ],
        configs: ['inline', { source: 'script', target: '/bin/script' }],
      },
    },
    top: {
      secrets: { plain: { file: 'plain.txt' }, dashed: { environment: 'db-password' } },
      configs: { inline: { content: '$$1 ${DOT} {{x}}\n' }, script: { file: 'script.sh' } },
    },
    files: { 'plain.txt': 'plain ü\r\n', 'script.sh': '#!/bin/sh\necho ran\n' },
    observations: [
      inside(
        'cd /run/secrets; ls | xargs; cat plain renamed dashed',
        'dashed plain renamed\nplain ü\r\nplain ü\r\nse$ame',
      ),
      inside("stat -c '%u:%g %a' /etc/key /run/secrets/dashed /inline | xargs", '7:8 440 0:0 444 0:0 444'),
      inside('cat /inline', '$1 dot {{x}}'),
      inside('/bin/script', 'ran'),
    ],
  },
};
