import { inside, type Case } from './case.js';

const check = (test: string) => ({ test, interval: '1s', timeout: '5s', retries: 300 });

/** Answers with the address of its caller. */
export const MIRROR = [
  'sh',
  '-c',
  `mkdir -p /www/cgi-bin; cd /www; printf '#!/bin/sh\\necho; echo $$REMOTE_ADDR\\n' >cgi-bin/index.cgi
  chmod +x cgi-bin/index.cgi; rm -f index.html; exec httpd -f -p 0.0.0.0:80`,
];

/** Serves `ok` at the ports 80 and 81 of the first address of its hostname, and of no other. */
export const ON_HOSTNAME = [
  'sh',
  '-c',
  'cd /www; echo ok >index.html; set -- $$(hostname -i); httpd -p $$1:81; exec httpd -f -p $$1:80',
];

/** A command that prints `own` if the mirror at this host and port has seen the address from which it was asked. */
export const seenBy = (host: string, port = '80'): string =>
  `page ${host} ${port} | sed "s/^$(ip route get ${host} | sed -n 's/.* src \\([^ ]*\\).*/\\1/p')$/own/"`;

/** What names and addresses mean. */
export const ADDRESS_CASES: Readonly<Record<string, Case>> = {
  'members that need each other, and the addresses of callers': {
    services: {
      left: { command: MIRROR, ports: ['${P}61:80'], healthcheck: check('wget -qO- http://partner/') },
      right: {
        command: MIRROR,
        networks: { default: { aliases: ['partner'] } },
        healthcheck: check('wget -qO- http://left/ && wget -qO- http://${HOST}:${P}61/'),
      },
    },
    observations: [
      inside('[ "$(page right)" = "$(address left.)" ] && echo its name', 'its name'),
      { outside: seenBy('$HOST', '${P}61'), is: 'own' },
    ],
  },
  'a server on the address of its hostname': {
    services: {
      bound: {
        command: ON_HOSTNAME,
        ports: ['${P}62:80', { target: 80, published: '${P}63', mode: 'host' }, '127.0.0.1:${P}64:81'],
      },
    },
    observations: [
      { outside: 'page $HOST ${P}62; page $HOST ${P}63', is: 'ok\nok' },
      { onHost: 'page 127.0.0.1 ${P}62; page 127.0.0.1 ${P}64', is: 'ok\nok' },
    ],
  },
  'a fixed address, and a range for the others': {
    services: {
      fixed: { networks: { wg: { ipv4_address: '10.${P}.1.2', ipv6_address: 'fd00:${P}::99' } } },
      roaming: { networks: ['wg'] },
    },
    top: {
      networks: {
        wg: {
          enable_ipv6: true,
          driver_opts: { 'com.docker.network.bridge.name': 'br-${NAME}' },
          ipam: {
            config: [
              {
                subnet: '10.${P}.1.0/24',
                ip_range: '10.${P}.1.128/25',
                gateway: '10.${P}.1.254',
                aux_addresses: { router: '10.${P}.1.128' },
              },
              { subnet: 'fd00:${P}::/64' },
            ],
          },
        },
      },
    },
    observations: [
      inside('{ address fixed.; ip -o -4 address; } | grep -cw 10.$P.1.2', '2'),
      inside('address roaming. | grep -Ec "^10.$P.1.1(29|3.)$"', '1'),
    ],
    named: ['networks.wg.enable_ipv6', 'networks.wg.driver_opts', 'services.fixed.networks.wg.ipv6_address'],
  },
};
