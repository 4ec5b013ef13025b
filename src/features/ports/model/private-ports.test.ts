import { describe, expect, it } from 'vitest';

import { PortConfig_Protocol } from '../../../api/index.js';
import { parsePrivatePorts } from './private-ports.js';

function read(value: string): string {
  const parsed = parsePrivatePorts(value);
  if ('problem' in parsed) return parsed.problem;
  return parsed.ports
    .map((port) => `${port.address} ${port.publishedPort} ${port.targetPort} ${PortConfig_Protocol[port.protocol]}`)
    .join(', ');
}

describe('the label for private ports', () => {
  it.each([
    [' 127.0.0.1:8080:80 ,\r\n10.8.0.9/24:53:53/UDP,', '127.0.0.1 8080 80 TCP, 10.8.0.0/24 53 53 UDP'],
    ['localhost:1-2:65534-65535/sctp', '127.0.0.1 1 65534 SCTP, 127.0.0.1 2 65535 SCTP'],
    ['[0::1]:81:80 ::1:82:80', '::1 81 80 TCP, ::1 82 80 TCP'],
    ['[FD00::/64]:81:80 [fd00::]/64:82:80', 'fd00::/64 81 80 TCP, fd00::/64 82 80 TCP'],
    ['127.0.0.1::80 127.0.0.1:0:81', '127.0.0.1 0 80 TCP, 127.0.0.1 0 81 TCP'],
  ])('takes %j', (value, ports) => {
    expect(read(value)).toBe(ports);
  });

  it.each([
    ['at least one port', ['', ' , ']],
    ['must have the form', ['8080:80', '127.0.0.1:80', ':80:80', '127.0.0.1:http:80']],
    ['an IP address or a subnet', ['eth0:80:80', '10.0.0.0/33:80:80', '[::1:80:80']],
    ['every address', ['0.0.0.0:80:80', '[::]:80:80', '10.0.0.0/0:80:80', '[::ffff:0.0.0.0]:80:80']],
    ['tcp, udp or sctp', ['127.0.0.1:80:80/quic']],
    [
      'from 1 to 65535',
      ['127.0.0.1:80:0', '127.0.0.1:65536:80', '127.0.0.1:2-1:2-1', '127.0.0.1:1-:1', '127.0.0.1:1-2-3:1'],
    ],
    ['as many published ports', ['127.0.0.1:80-81:80']],
    ['repeats a port', ['127.0.0.1:80:80,localhost:79-80:1-2']],
    ['at most 1024', ['127.0.0.1:1-1025:1-1025']],
  ])('says "%s"', (problem, values) => {
    for (const value of values) expect(read(value)).toContain(problem);
  });
});
