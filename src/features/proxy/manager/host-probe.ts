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

/**
 * The prefix of a probe's challenge token. The proxies answer such tokens for every name, and other tokens only for
 * names whose certificates the swarm orders.
 */
export const PROBE_PREFIX = 'swarmkit-probe-';

const TIMEOUT_MS = 5_000;
const ADDRESSES_MAX = 32;

/**
 * The addresses that are never probed: loopback, link-local and multicast ones, and those of clouds' metadata services.
 * Users choose the names, and must not be able to point the leader's requests at these.
 */
const SKIPPED_SUBNETS =
  '0.0.0.0/8 127.0.0.0/8 169.254.0.0/16 100.100.100.200/32 224.0.0.0/3 ::/127 fe80::/10 fd00:ec2::/32 ff00::/8'
    .split(' ')
    .flatMap((text) => parseSubnet(text) ?? []);

/**
 * The result of a probe. `here`: every address that could be asked has answered as the proxy does. `unknown`: the DNS
 * lookup has failed. `elsewhere`: `addresses` do not answer as the proxy does, or the name has no address; `partly`
 * means that its other addresses do.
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
 * Fetches a random challenge from every address of a name, as a CA would. A wrong answer and no answer give the same
 * result, so a user cannot learn anything about a third party's server through the probe.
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
    // A proxy in front of the swarm may redirect to HTTPS. The same address is then asked by HTTPS; the redirect's
    // target is never followed.
    const { body } = plain.status >= 300 && plain.status < 400 ? await get('https') : plain;
    return body.trim() === `${token}.${thumbprint}`;
  } catch (error) {
    return isSwarmError(error, Code.FAILED_PRECONDITION) ? undefined : false;
  }
}
