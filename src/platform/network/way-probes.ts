import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';

import type { ProbeAnswer, Way } from '../../agent/exec/index.js';
import { errorText } from '../../base/index.js';
import type { Port, WayEnds } from '../../overlay/index.js';
import { hostLink } from './links.js';
import { namespacePath } from './namespaces.js';
import type { PassRules } from './pass-rules.js';
import { inNamespace, OWN_NODE, runBatch, runTool, TOOL_ENVIRONMENT } from './tools.js';
import { FAR_END, Trace, traceRules, WAY_TABLE, type Fate } from './way-trace.js';
import { bridgeVerdict, unknown, verdictOn, type Verdict } from './way-verdicts.js';

/** The machine's end of the veth pair from the sender of inward probes. */
const VETH = 'swarmkit-probe';
const VETH_MAC = '02:53:57:4b:00:01';

/** A firewall that lets containers out at all is most likely to allow this port. */
const OUTWARD: Port = { protocol: 'tcp', port: 443 };

/** Counted from the start of the senders. */
const WAIT_MS = 1_500;
const PROGRAM_MS_MAX = 20_000;

/** Repeats its probe, because nft does not say when it begins to listen. It ends with its input. */
const SENDER = `
const [host, protocol, port] = process.argv.slice(1);
const ignore = () => {};
const udp = require('node:dgram').createSocket('udp4').on('error', ignore);
const tcp = () => require('node:net').connect(Number(port), host).on('error', ignore);
setInterval(protocol === 'tcp' ? tcp : () => udp.send('?', Number(port), host, ignore), 50);
process.stdin.on('end', () => process.exit()).resume();
console.log('ready');
`;

/** The device towards the outside, and the machine's address there. */
interface Route {
  readonly dev: string;
  readonly prefsrc: string;
}

/** Tests the ways into and out of this machine's networks with packets that never leave it. */
export class WayProbes {
  #running: Promise<ProbeAnswer> | undefined;

  constructor(private readonly pass: Pick<PassRules, 'bypassesFirewall' | 'leavesIpv6Open'>) {}

  /** Callers share a check that is in progress. */
  check(ends: WayEnds): Promise<ProbeAnswer> {
    return (this.#running ??= this.#check(ends).finally(() => (this.#running = undefined)));
  }

  async #check(ends: WayEnds): Promise<ProbeAnswer> {
    const ways: readonly Way[] = ends.port === undefined ? ['out'] : ['in', 'out'];
    const verdictOf = await examine(ends, ways).catch(
      (error: unknown) => async () => unknown(`cannot send a probe: ${errorText(error)}`),
    );
    const verdicts = await Promise.all(ways.map(async (way) => ({ way, ...(await verdictOf(way)) })));
    if (ends.port === undefined) return { ways: [{ way: 'in', ...unknown('no port is published') }, ...verdicts] };
    return {
      ways: verdicts,
      bypassesFirewall: await this.pass.bypassesFirewall().catch(() => false),
      leavesIpv6Open: ends.hasRelays === true && (await this.pass.leavesIpv6Open().catch(() => false)),
    };
  }
}

async function examine(ends: WayEnds, ways: readonly Way[]): Promise<(way: Way) => Promise<Verdict>> {
  const { bridge } = ends.gatewayBridge;
  const [link, forwarding, route] = await Promise.all([
    hostLink(bridge),
    readFile(`/proc/sys/net/ipv4/conf/${bridge}/forwarding`, 'utf8').catch(() => ''),
    routeOutside(),
  ]);
  const common = bridgeVerdict(ends.gatewayBridge, link, forwarding !== '0\n');
  if (common !== undefined || route === undefined) return async () => common ?? unknown('it has no default route');
  await runTool(undefined, ['nft', '-f', '-'], traceRules());
  const fates = await follow(ends, ways, route);
  await runTool(undefined, ['nft', `delete table ${WAY_TABLE}`]);
  return async (way) => {
    const fate = fates.get(way);
    if (fate instanceof Error) return unknown(`cannot send a probe: ${fate.message}`);
    const command = fate?.kind === 'dropped' ? ['nft', '--handle', '--terse', `list table ${fate.table}`] : undefined;
    return verdictOn(way, fate, ends, command === undefined ? '' : await runTool(undefined, command));
  };
}

async function routeOutside(): Promise<Route | undefined> {
  const listed = await runTool(undefined, ['ip', '-json', 'route', 'get', FAR_END]).catch(() => '[]');
  return (JSON.parse(listed) as readonly Partial<Route>[]).find((route): route is Route => route.prefsrc !== undefined);
}

/** All programs have ended when it resolves, so no probe can slip out after the rules are gone. */
async function follow(ends: WayEnds, ways: readonly Way[], route: Route): Promise<Map<Way, Fate | Error>> {
  const trace = new Trace();
  const programs = new Programs();
  const ended = Promise.withResolvers<void>();
  const failures = new Map<Way, Error>();
  const poll = (): void => {
    if (ways.every((way) => trace.fates.has(way) || failures.has(way))) ended.resolve();
  };
  createInterface(programs.start(['nft', 'monitor', 'trace']).stdout).on('line', (line) => {
    trace.take(line);
    poll();
  });
  const send = async (way: Way): Promise<unknown> =>
    way === 'in' && ends.port !== undefined
      ? sendInward(programs, route, ends.port)
      : programs.ready(inNamespace(namespacePath(ends.key), sender(FAR_END, OUTWARD)));
  await Promise.all(ways.map((way) => send(way).catch((error: Error) => failures.set(way, error))));
  poll();
  const timer = setTimeout(ended.resolve, WAIT_MS);
  await ended.promise;
  clearTimeout(timer);
  await programs.stop();
  return new Map<Way, Fate | Error>([...failures, ...trace.fates]);
}

/**
 * The kernel takes these probes for packets that have arrived on the real interface, so that rules for interfaces and
 * zones apply as they do to clients. The sender's namespace and its veth pair end with the sender.
 */
async function sendInward(programs: Programs, { dev, prefsrc }: Route, port: Port): Promise<void> {
  const { pid } = await programs.ready(['unshare', '--net', ...sender(prefsrc, port)]);
  await runBatch(undefined, 'ip', [
    `link delete ${VETH}`,
    `link add ${VETH} address ${VETH_MAC} up type veth peer name eth0 netns ${pid}`,
  ]);
  const redirect = `protocol ip u32 match u32 0 0 action mirred ingress redirect dev ${dev}`;
  const filter = `qdisc add dev ${VETH} ingress\nfilter add dev ${VETH} ingress ${redirect}\n`;
  await runTool(undefined, ['tc', '-batch', '-'], filter);
  await runBatch(`/proc/${pid}/ns/net`, 'ip', [
    'link set eth0 up',
    `address add ${FAR_END}/32 dev eth0`,
    `neighbour add ${prefsrc} lladdr ${VETH_MAC} dev eth0`,
    'route add default dev eth0',
  ]);
}

function sender(host: string, { protocol, port }: Port): readonly string[] {
  return [OWN_NODE, '-e', SENDER, host, protocol, `${port}`];
}

/** The programs of one check. */
class Programs {
  readonly #started: { readonly child: ChildProcessWithoutNullStreams; readonly closed: Promise<unknown> }[] = [];

  start([program = '', ...args]: readonly string[]): ChildProcessWithoutNullStreams {
    const child = spawn(program, args, { env: TOOL_ENVIRONMENT, timeout: PROGRAM_MS_MAX, killSignal: 'SIGKILL' });
    child.on('error', () => undefined).stderr.resume();
    this.#started.push({ child, closed: new Promise((resolve) => child.on('close', resolve)) });
    return child;
  }

  /** Resolves at the program's first output. */
  ready(command: readonly string[]): Promise<ChildProcessWithoutNullStreams> {
    const child = this.start(command);
    return new Promise((resolve, reject) => {
      child.stdout.on('data', () => resolve(child));
      child.on('close', () => reject(new Error(`${command[0]} has failed`)));
    });
  }

  async stop(): Promise<void> {
    for (const { child } of this.#started) child.kill('SIGKILL');
    await Promise.all(this.#started.map(({ closed }) => closed));
  }
}
