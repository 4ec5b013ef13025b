export interface Port {
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
}

/** What one machine does in a test of the ports. */
export interface ProbePlan {
  /** The sender's name, which its probes carry: letters and digits. */
  readonly name: string;
  readonly listen: readonly Port[];
  readonly send: readonly (Port & { readonly host: string })[];
  /** The test ends early once this many different probes have arrived, and all its connections are made. */
  readonly expected: number;
  readonly waitMs: number;
}

export interface ProbeResult {
  /** Ports at which it cannot listen, as {@link portText} writes them. */
  readonly busy: readonly string[];
  /** `NAME PORT` for each probe that has arrived. Counted packets have no name. */
  readonly heard: readonly string[];
  /** `HOST PORT` for each connection that was accepted. */
  readonly reached: readonly string[];
}

export function portText({ protocol, port }: Port): string {
  return `${port}/${protocol}`;
}

/** Marks a probe. Eight zero bytes come before it, so that neither gossip nor VXLAN accepts the packet. */
const MARK = 'swarmctl';

/**
 * A program for `node -e` that takes a {@link ProbePlan} as its argument, and prints a {@link ProbeResult} as its last
 * line. With a second argument it prints "ready", and runs until its input ends.
 */
export const PROBE_PROGRAM = `
const [net, dgram] = [require('node:net'), require('node:dgram')];
const [{ name, listen, send, expected, waitMs }, isLasting] = [JSON.parse(process.argv[1]), process.argv.length > 2];
const head = '\\0'.repeat(8) + '${MARK}';
const [busy, heard, reached] = [new Set(), new Set(), new Set()];
const ignore = () => {};
const end = () => {
  console.log(JSON.stringify({ busy: [...busy], heard: [...heard], reached: [...reached] }));
  process.exit();
};
const hasIpv6 = Object.values(require('node:os').networkInterfaces()).flat().some((one) => one.family === 'IPv6');
for (const { protocol, port } of listen) {
  const text = port + '/' + protocol;
  const hear = (data) => String(data).startsWith(head) && heard.add(String(data).slice(head.length) + ' ' + text);
  const listener = protocol === 'tcp'
    ? net.createServer((socket) => socket.on('data', hear).on('error', ignore)).listen(port)
    : dgram.createSocket(hasIpv6 ? 'udp6' : 'udp4').on('message', hear).bind(port);
  listener.on('error', () => busy.add(text));
}
for (const { host, protocol, port } of send) {
  const text = host + ' ' + port + '/' + protocol;
  const udp = protocol === 'udp' && dgram.createSocket(net.isIPv6(host) ? 'udp6' : 'udp4').on('error', ignore);
  const knock = () => {
    if (udp) return udp.send(head + name, port, host, ignore);
    if (reached.has(text)) return;
    const socket = net.connect({ port, host, timeout: 2000 }, () => {
      reached.add(text);
      socket.end(isLasting ? head + name : '');
    });
    socket.on('error', ignore).on('timeout', () => socket.destroy());
  };
  setInterval(knock, 200);
}
setTimeout(end, waitMs);
if (isLasting) {
  process.stdin.on('end', end).resume();
  console.log('ready');
} else {
  const connections = new Set(send.filter((one) => one.protocol === 'tcp').map((one) => one.host + one.port)).size;
  setInterval(() => heard.size >= expected && reached.size >= connections && end(), 1000);
}
`;

/**
 * Rules for nft that count probes at UDP ports that the swarm already uses. They run after those of every firewall, and
 * drop nothing.
 */
export function countingRules(table: string, ports: readonly Port[]): string {
  const mark = `0x${Buffer.from(MARK).toString('hex')}`;
  const rules = ports.map(({ port }) => `udp dport ${port} @th,128,64 ${mark} counter`);
  return `table inet ${table} {\nchain probes {\ntype filter hook input priority 2000000000\n${rules.join('\n')}\n}\n}`;
}

/** The ports at which the listed rules have counted something. */
export function countedPorts(listing: string): readonly string[] {
  return [...listing.matchAll(/udp dport (\d+) .* counter packets [1-9]/g)].map(([, port]) => `${port}/udp`);
}
