// The probe, which the manual calls the DNS check: whether a name's addresses lead to this swarm's proxies.
import {
  Code,
  isSwarmError,
  parseIp,
  parseSubnet,
  subnetContains,
  within,
  type Clock,
  type Random,
} from '../../../base/index.js';
import type { OutsideWeb } from './outside-web.js';

/** The proxies answer tokens that begin with this for every name, and other tokens only for names that are ordered. */
export const PROBE_PREFIX = 'swarmkit-probe-';

const TIMEOUT_MS = 5_000;
const ADDRESSES_MAX = 32;

/**
 * The addresses that are never probed, because users choose the names: the leader itself, and a cloud's metadata
 * service.
 */
const SKIPPED_SUBNETS =
  '0.0.0.0/8 127.0.0.0/8 169.254.0.0/16 100.100.100.200/32 224.0.0.0/3 ::/127 fe80::/10 fd00:ec2::/32 ff00::/8'
    .split(' ')
    .flatMap((text) => parseSubnet(text) ?? []);

/**
 * `here`: no address that could be asked has failed. `unknown`: DNS has not answered. `elsewhere`: these addresses do
 * not answer as the proxy does, or the name has none; `partly` means that others do.
 */
export type ProbeResult =
  | { readonly kind: 'here' | 'unknown' }
  | { readonly kind: 'elsewhere'; readonly addresses: string[]; readonly partly: boolean };

interface ProbeDeps {
  readonly web: OutsideWeb;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Fetches a random challenge from every address of a name, as a CA would. The result does not tell a wrong answer from
 * none, so it reveals nothing about a stranger's server.
 */
export async function probeHost(
  name: string,
  thumbprint: string,
  deps: ProbeDeps,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const { web, clock } = deps;
  const found = await within(clock, 2 * TIMEOUT_MS, signal, (limited) => web.addressesOf(name, limited)).catch(
    () => undefined,
  );
  const asked = (found ?? []).filter(mayBeAsked).sort().slice(0, ADDRESSES_MAX);
  const answers = await Promise.all(asked.map((address) => answersAt(address, name, thumbprint, deps, signal)));
  signal.throwIfAborted();
  const addresses = asked.filter((_, at) => answers[at] === false);
  const partly = answers.includes(true);
  if (addresses.length > 0 || found?.length === 0) return { kind: 'elsewhere', addresses, partly };
  return { kind: found === undefined ? 'unknown' : 'here' };
}

function mayBeAsked(text: string): boolean {
  const address = parseIp(text);
  return address !== undefined && !SKIPPED_SUBNETS.some((subnet) => subnetContains(subnet, address));
}

/**
 * Whether the address answers a challenge as our proxy does. Undefined if the leader has no route to it, as without
 * IPv6.
 */
async function answersAt(
  address: string,
  name: string,
  thumbprint: string,
  { web, clock, random }: ProbeDeps,
  signal: AbortSignal,
): Promise<boolean | undefined> {
  const token = PROBE_PREFIX + Buffer.from(random.bytes(32)).toString('base64url');
  const get = (scheme: string) =>
    within(clock, TIMEOUT_MS, signal, (limited) =>
      web.request({ url: `${scheme}://${name}/.well-known/acme-challenge/${token}`, method: 'GET', address }, limited),
    );
  try {
    const plain = await get('http');
    // A proxy in front may redirect to HTTPS. The target that it names is never used.
    const { body } = plain.status >= 300 && plain.status < 400 ? await get('https') : plain;
    return body.trim() === `${token}.${thumbprint}`;
  } catch (error) {
    return isSwarmError(error, Code.FAILED_PRECONDITION) ? undefined : false;
  }
}
