import { inside, type Case } from './case.js';

const pages = (...hosts: readonly string[]): string => `{ ${hosts.map((host) => `page ${host};`).join(' ')} } | xargs`;

/** httpd takes no name, so ping looks it up. */
const OWN_ADDRESS = "$$(ping -c 1 broker | sed -n '1s/.*(\\(.*\\)).*/\\1/p')";

/** Names and ports. The network NAME-outer exists. */
export const NETWORK_CASES: Readonly<Record<string, Case>> = {
  names: {
    services: {
      asker: {
        links: ['known:linked'],
        networks: {
          front: { driver_opts: { 'com.docker.network.endpoint.sysctls': 'net.ipv4.conf.IFNAME.log_martians=1' } },
        },
        extra_hosts: ['four=192.0.2.7', 'six=2001:db8::7'],
        dns: ['${HOST}'],
        dns_search: ['shop.test'],
      },
      known: {
        container_name: '${NAME}-box',
        hostname: 'machine',
        expose: [80],
        networks: { front: { aliases: ['alias'] }, outer: null },
      },
      many: { scale: 2, networks: ['front'] },
    },
    top: {
      networks: {
        front: {
          name: '${NAME}-front',
          driver: 'bridge',
          attachable: true,
          labels: { a: 'b' },
          driver_opts: { 'com.docker.network.driver.mtu': '1400' },
          ipam: { driver: 'default', config: [{ subnet: '10.${P}.0.0/24' }] },
        },
        outer: { external: true, name: '${NAME}-outer' },
      },
    },
    observations: [
      inside(pages('known', 'linked', 'alias', 'machine', '$NAME-box', 'many'), 'ok ok ok ok ok ok'),
      inside('address asker. | wc -w', '1'),
      inside('address many. | wc -w', '2', { is: '1', noted: 'services.many' }),
      inside("grep -E 'four|six' /etc/hosts | sort | xargs", '192.0.2.7 four 2001:db8::7 six'),
      inside('grep ^search /etc/resolv.conf; grep -c "ExtServers.*$HOST" /etc/resolv.conf', 'search shop.test\n1'),
      inside('hostname -i | sed "s/^10.$P.0.[0-9]*$/in the subnet/"', 'in the subnet'),
      inside('cat /proc/sys/net/ipv4/conf/$(ip -o a | awk "/ 10.$P.0/ { print \\$2 }")/log_martians', '1'),
    ],
  },
  'its own name, and an internal network': {
    services: {
      broker: {
        command: ['sh', '-c', `echo ok >/www/index.html; exec httpd -f -h /www -p ${OWN_ADDRESS}:80`],
        healthcheck: { test: 'wget -qO- http://broker/', interval: '1s', timeout: '30s', retries: 30 },
        networks: ['back'],
      },
    },
    top: { networks: { back: { internal: true } } },
    observations: [inside(pages('broker', 'known'), 'ok nothing'), inside('gateway', '')],
  },
  ports: {
    services: {
      published: {
        ports: [
          '${P}01:80',
          '${P}02-${P}03:80-81',
          { target: 80, published: '${P}04', mode: 'host', protocol: 'tcp', name: 'web', app_protocol: 'http' },
          { target: 82, published: '${P}05', host_ip: '127.0.0.1' },
        ],
        command: ['sh', '-c', 'echo ok >/www/index.html; cd /www; httpd -p 81; httpd -p 82; exec httpd -f'],
      },
    },
    observations: [
      { outside: pages(...[1, 2, 3, 4, 5].map((at) => `$HOST \${P}0${at}`)), is: 'ok ok ok ok nothing' },
      { onHost: pages('127.0.0.1 ${P}01', '127.0.0.1 ${P}05'), is: 'ok ok' },
    ],
  },
};

/** Compose runs these, and the swarm would run them in another way. */
export const REFUSED_CASES: Readonly<Record<string, Case>> = {
  'a port of an internal network': {
    services: { shut: { networks: ['back'], ports: ['${P}11:80'] } },
    top: { networks: { back: { internal: true } } },
    observations: [inside('page localhost', 'ok'), { outside: 'page $HOST ${P}11', is: 'nothing' }],
    named: ['services.shut.ports.0'],
  },
  'a port for IPv6 alone, and an image without its entrypoint': {
    services: { six: { ports: ['[::]:${P}12:80'] }, bare: { entrypoint: [], command: null, scale: 0 } },
    observations: [inside('page localhost', 'ok'), { outside: 'page $HOST ${P}12', is: 'nothing' }],
    named: ['services.six.ports.0', 'services.bare.entrypoint'],
  },
  'a folder that must be there': {
    services: {
      nas: {
        scale: 0,
        volumes: [{ type: 'bind', source: './nas', target: '/nas', bind: { create_host_path: false } }],
      },
    },
    named: ['services.nas.volumes.0'],
  },
};

const CARD = { driver: 'nvidia', count: 1, capabilities: ['gpu'] };

/** The host has no graphics card, so neither starts. */
export const GPU_CASE: Case = {
  services: { short: { gpus: [CARD] }, long: { deploy: { resources: { reservations: { devices: [CARD] } } } } },
};
