import { inside, inspect, type Case } from './case.js';

const SERVES_AT_81 = ['sh', '-c', 'echo beside >/www/index.html; exec httpd -f -p 81 -h /www'];

/** Services that share a machine or a network namespace. */
export const GROUP_CASES: Readonly<Record<string, Case>> = {
  'the network of another service': {
    services: {
      sidecar: { network_mode: 'service:tunnel', command: SERVES_AT_81 },
      tunnel: { hostname: 'gate', ports: ['${P}21:81'], extra_hosts: ['far=192.0.2.9'] },
    },
    observations: [
      inside('page localhost; page tunnel 81; page sidecar 81', 'ok\nbeside\nnothing'),
      inside('hostname; grep far /etc/hosts | xargs', 'gate\n192.0.2.9 far'),
      { outside: 'page $HOST ${P}21', is: 'beside' },
    ],
  },
  'no network': {
    services: { cut: { network_mode: 'none' } },
    observations: [inside("ip -o address | awk '{ print $2 }' | uniq; page localhost", 'lo\nok')],
  },
  "the engine's default network": {
    services: { bridged: { network_mode: 'bridge', ports: ['${P}22:80'] } },
    observations: [
      inspect(({ HostConfig }) => HostConfig['NetworkMode'], 'bridge'),
      { outside: 'page $HOST ${P}22', is: 'ok' },
    ],
  },
  'what a proxy reads about a container': {
    services: { routed: { labels: { caddy: 'shop.test' }, expose: ['81', '90-91/udp'], ports: ['${P}23:80'] } },
    observations: [
      inspect(({ Config }) => Config.Labels['com.docker.compose.service'], 'routed'),
      {
        ...inspect(
          ({ Config }) => Object.keys(Config['ExposedPorts'] as object),
          ['80/tcp', '81/tcp', '90/udp', '91/udp'],
        ),
        underCompose2: JSON.stringify(['81', '80/tcp', '90-91/udp']),
      },
    ],
  },
};
