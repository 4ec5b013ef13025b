import { describe, expect, it } from 'vitest';

import { engineObstacle, engineStart, mtuWarning, socketObstacle, stopTimeoutWarning } from './engine-settings.js';
import { parseProperties } from './systemd.js';

const CONFIG = '/etc/docker/daemon.json';
const DEFAULTS = '/etc/default/docker';

type Files = Readonly<Record<string, string>>;

const shown = (line: string): string => `{ path=/bin/x ; argv[]=${line} ; ignore_errors=no ; pid=0 ; status=0/0 }`;

function obstacle(flags: string, files: Files, more = ''): string | undefined {
  const properties = `ExecStart=${shown(`/usr/bin/dockerd ${flags}`)}
Environment=A=1 "OWN=-D -H unix://"
EnvironmentFiles=${DEFAULTS} (ignore_errors=yes)
FragmentPath=/lib/docker.service
DropInPaths=/etc/override.conf
${more}`;
  return engineObstacle(parseProperties(properties), (path) => files[path]);
}

describe('an engine', () => {
  it.each<[string, string, string | undefined]>([
    ['', '', undefined],
    ['', '{"mtu": 1400, "default-network-opts": {"bridge": {"com.docker.network.driver.mtu": "1400"}}}', undefined],
    ['', '{"default-network-opts": {"overlay": {"com.docker.network.driver.mtu": "1400"}}}', '1400'],
    ['--default-network-opt overlay=com.docker.network.driver.mtu=1300', 'null', '1300'],
    ['--default-network-opt=overlay=com.docker.network.driver.mtu=1280', '{}', '1280'],
  ])('with "%s" and %j is warned of its default MTU for overlay networks: %s', (flags, config, mtu) => {
    const start = engineStart(parseProperties(`ExecStart=${shown(`/usr/bin/dockerd ${flags}`)}`), () => config);
    expect(mtuWarning(start, () => config)?.split('=')[1]).toBe(mtu);
  });

  it.each([
    ['', '{}', undefined],
    ['', '{"default-stop-timeout": 5}', undefined],
    ['', '{"default-stop-timeout": 60}', '60s'],
    ['--default-stop-timeout 90', '', '90s'],
  ])('with "%s" and %j is warned that tasks have less time to stop: %s', (flags, config, period) => {
    const start = engineStart(parseProperties(`ExecStart=${shown(`/usr/bin/dockerd ${flags}`)}`), () => config);
    expect(stopTimeoutWarning(start, () => config)?.match(/stop_grace_period: (\w+)/)?.[1]).toBe(period);
  });

  it.each<[string, Files]>([
    ['-H fd:// --containerd=/run/containerd/containerd.sock $OPTS', {}],
    ['--host=fd:// -H tcp://127.0.0.1:2375 -H unix:///srv/docker.sock --host-gateway-ip 10.0.0.1', { [CONFIG]: '' }],
    ['', { [CONFIG]: '{"hosts": ["fd://", "tcp://127.0.0.1:2375"]}' }],
    ['$OWN', { [DEFAULTS]: 'OWN="-H fd://"\n#OWN="-H unix://"' }],
    ['-Hfd:// --config-file /other.json', { [CONFIG]: '{"hosts": ["unix://"]}' }],
  ])('can move with "%s" and %j', (flags, files) => {
    expect(obstacle(flags, files)).toBeUndefined();
  });

  it.each<[string, Files, string]>([
    ['', {}, '(from /lib/docker.service, /etc/override.conf) has no "-H fd://"'],
    [
      '',
      { [CONFIG]: '{"hosts": ["unix:///var/run/docker.sock"]}' },
      `${CONFIG} names unix:///var/run/docker.sock: write fd://`,
    ],
    ['', { [CONFIG]: '{"hosts": ["tcp://127.0.0.1:2375"]}' }, `${CONFIG} has no "fd://"`],
    [
      '--config-file=/other.json',
      { '/other.json': '{"hosts": ["fd://", "unix://"]}' },
      '/other.json names unix://: remove that',
    ],
    ['-H fd:// --host unix:////run/engine.sock', {}, 'names unix:////run/engine.sock'],
    ['-H fd:// $OWN', {}, 'names unix://:'],
    [
      '-H fd:// $OPTS',
      { [DEFAULTS]: 'OPTS=-D \\\n -H=unix:///run/docker.sock' },
      `${DEFAULTS}) names unix:///run/docker.sock`,
    ],
    ['-H fd:// $OPTS', { [DEFAULTS]: "OPTS='-D\n -H unix://'" }, 'names unix://:'],
    ['-H fd://', { [CONFIG]: '{"hosts": ["fd://"]}' }, 'would not start again with both'],
    ['-H fd://', { [CONFIG]: '{"debug": true,}' }, `would not start again with ${CONFIG}`],
    ['', { [CONFIG]: '{"hosts": "fd://"}' }, '"hosts" must be a list'],
  ])('cannot move with "%s" and %j', (flags, files, reason) => {
    expect(obstacle(flags, files)).toContain(reason);
  });

  it('must not wait for swarmd while it starts', () => {
    const after = (line: string) => obstacle('-H fd://', {}, `ExecStartPost=${shown(line)}`);
    expect(after('/usr/bin/docker load -i /a.tar')).toContain('would wait for swarmd');
    expect(after('/bin/chgrp docker /srv')).toBeUndefined();
  });

  it('is required unless tasks are processes', () => {
    const [absent, masked] = ['not-found', 'masked'].map((state) =>
      engineObstacle(parseProperties(`LoadState=${state}`), () => undefined),
    );
    expect(absent).toContain('or add --executor process');
    expect(masked).toContain('systemctl unmask');
  });

  it('is not advised a second time beside one from a snap', () => {
    const read = (path: string): string | undefined => (path.startsWith('/snap/docker/') ? 'name: docker' : undefined);
    expect(engineObstacle(parseProperties('LoadState=not-found'), read)).toMatch(/^Docker is a snap here.*replace it/);
  });
});

it.each([
  ['override.conf', 'ListenStream=\nListenStream=/var/run/docker.sock', /^$/],
  ['override.conf', 'ListenStream=127.0.0.1:2375', /no longer listen at 127.0.0.1:2375: move .*with-swarmd.conf/],
  ['with-swarmd.conf', 'ListenStream=127.0.0.1:2375', /^$/],
  ['tcp.conf', 'ListenStream=%t/docker.sock', /tcp.conf has the line/],
  ['tcp.conf', 'ListenStream=\nListenStream=2375', /"ListenStream=": remove it/],
])('judges a drop-in %s of docker.socket with %j', (name, text, verdict) => {
  const files: Files = { '/lib/docker.socket': 'ListenStream=/run/docker.sock', [`/etc/${name}`]: text };
  const socket = parseProperties(`LoadState=loaded\nFragmentPath=/lib/docker.socket\nDropInPaths=/etc/${name}`);
  expect(socketObstacle(socket, (path) => files[path]) ?? '').toMatch(verdict);
});
