import { NEVER, sleep, type Clock, type Random } from '../base/index.js';
import type { Changes, Container, FoundItem, Item, MachineListener } from '../overlay/index.js';
import { placeKey, type NetworkMachine, type Place, type Question } from '../overlay/index.js';
import { RULES, SOCKETS, type KernelProcess, type SimKernel } from './kernel.js';

/** The longest time that a command hangs. */
const HANG_MS_MAX = 10_000;

/** The commands that put items, in their order. Items are removed afterwards, in the opposite order. */
const COMMANDS: readonly (readonly Item['kind'][])[] = [
  ['bridge', 'tuning', 'clamp', 'isolation', 'guard', 'pass'],
  ['address', 'veth', 'tunnel', 'uplink', 'association', 'policy'],
  ['neighbour', 'forward'],
  ['balancer', 'entrance', 'fence', 'shield', 'delivery', 'names'],
  ['return-routes'],
  ['name-server', 'local-mac', 'reservation', 'relay'],
];

/** The third and fourth byte of an answer that says "no such name". Source: RFC 1035. */
const NXDOMAIN_FLAGS = 0x8183;

/** One process's access to a simulated kernel. A command takes effect only if the process's clock still runs. */
export class SimNetworkMachine implements NetworkMachine, KernelProcess {
  readonly pid: number;
  listener: MachineListener | undefined;
  readonly #busy = new Set<string>();

  constructor(
    private readonly kernel: SimKernel,
    private readonly deps: { readonly clock: Clock; readonly random: Random },
  ) {
    this.pid = ++kernel.lastPid;
    kernel.processes.add(this);
  }

  listen(listener: MachineListener): void {
    this.listener = listener;
  }

  networks(): readonly string[] {
    return this.kernel.places.flatMap((place) => (place.kind === 'network' ? place.key : []));
  }

  async read(place: Place): Promise<readonly FoundItem[]> {
    const entries = this.#hasEnded(place) ? [] : this.kernel.entries(place);
    await this.#takeTime();
    this.#mayFail(place);
    return entries.flatMap(({ item, writer }): FoundItem[] => {
      const { kind, name } = item;
      if (writer !== this && SOCKETS.has(kind)) return [];
      if (writer !== this && RULES.has(kind)) return [{ kind, name, isUnknown: true }];
      return [kind === 'association' ? { kind, name, secret: '' } : item];
    });
  }

  async apply(place: Place, changes: Changes): Promise<void> {
    const key = placeKey(place);
    if (this.#busy.has(key)) throw new Error(`two changes at a time in ${key}`);
    this.#busy.add(key);
    const failures: unknown[] = [];
    for (const steps of this.#commands(place, changes)) {
      await this.#takeTime();
      for (const step of this.#hasEnded(place) ? [] : steps) {
        try {
          this.#mayFail(place);
          step();
        } catch (error) {
          failures.push(error);
        }
      }
    }
    this.#busy.delete(key);
    if (failures.length > 0) throw failures[0];
  }

  hasContainer(container: Container): boolean {
    return this.kernel.hasContainer(container);
  }

  async sourceAddress(): Promise<string> {
    await sleep(this.deps.clock, 1, NEVER);
    return this.kernel.address;
  }

  async linkMtu(address: string): Promise<number | undefined> {
    return address === this.kernel.address ? this.kernel.linkMtu : undefined;
  }

  async askEngine(_container: Container, question: Question): Promise<Buffer | 'away'> {
    return this.kernel.isEngineAway ? 'away' : noSuchName(question);
  }

  async askServer(_host: string, question: Question): Promise<Buffer> {
    return noSuchName(question);
  }

  async nameServers(): Promise<readonly string[]> {
    return ['192.0.2.53'];
  }

  close(): void {
    this.kernel.endProcess(this);
  }

  #commands(place: Place, { put, remove }: Changes): readonly (readonly (() => void)[])[] {
    const putsOf = (kind: Item['kind']) =>
      put.filter((item) => item.kind === kind).map((item) => () => this.kernel.put(place, item, this));
    const removalsOf = (kind: Item['kind']) =>
      remove.filter((item) => item.kind === kind).map((item) => () => this.kernel.remove(place, item, this));
    return [
      ...COMMANDS.map((kinds) => kinds.flatMap(putsOf)),
      ...COMMANDS.map((kinds) => kinds.flatMap(removalsOf).reverse()).reverse(),
    ].filter((steps) => steps.length > 0);
  }

  #hasEnded(place: Place): boolean {
    return place.kind === 'container' && !this.hasContainer(place.container);
  }

  #takeTime(): Promise<void> {
    const { clock, random } = this.deps;
    const { hangRate, commandMsMax } = this.kernel;
    this.kernel.commands++;
    const maxMs = random.float() < hangRate ? HANG_MS_MAX : commandMsMax;
    return sleep(clock, 1 + random.float() * maxMs, NEVER);
  }

  #mayFail(place: Place): void {
    const isBroken = place.kind === 'network' && place.key === this.kernel.brokenNetwork;
    if (isBroken || this.deps.random.float() < this.kernel.failureRate)
      throw new Error('simulated: the command failed');
  }
}

function noSuchName({ message }: Question): Buffer {
  const answer = Buffer.from(message);
  answer.writeUInt16BE(NXDOMAIN_FLAGS, 2);
  return answer;
}
