import { Code, isSwarmError, randomInt, NEVER } from '../../../src/base/index.js';
import type { Config } from '../../../src/api/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import {
  byKey,
  checkHistory,
  HistoryRecorder,
  minimalViolation,
  VERSIONED_OBJECT,
  type ObjectInput,
  type ObjectOutput,
  type Operation,
} from '../linearizability/index.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import type { SeededRandom } from '../../../src/sim/random.js';

/** Number of objects that all clients share. */
const KEYS = 3;

/** Timeout of a call. */
const ANSWER_MS = 4_000;

/** The label that holds a register's value. */
const LABEL = 'v';

type Register = Pick<Config, 'id'> & { readonly version: bigint };

/**
 * Clients that create, read, update and remove configs through different managers. Records their results to check
 * linearizability.
 */
export class Registers {
  readonly #cluster: SimCluster;
  readonly #random: SeededRandom;
  readonly #recorder = new HistoryRecorder<ObjectInput, ObjectOutput>();
  /** The last known object for each name. */
  readonly #seen = new Map<string, Register>();
  #clients = 0;
  #values = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#random = cluster.random.fork();
  }

  /** Runs a few operations of one client through this manager. */
  async visit(machine: SimMachine): Promise<void> {
    const client = ++this.#clients;
    for (let count = 1 + randomInt(this.#random, 4); count > 0; count--) {
      if (!(await this.#do(client, machine, `register-${randomInt(this.#random, KEYS)}`, this.#what()))) return;
    }
  }

  /** Reads every register through this manager. */
  async readAll(machine: SimMachine): Promise<void> {
    for (let key = 0; key < KEYS; key++) await this.#do(++this.#clients, machine, `register-${key}`, 'read');
  }

  /** Number of operations with a known result. */
  get answered(): number {
    return this.#recorder.history.filter(({ output }) => output !== undefined).length;
  }

  /** @throws Error with the shortest history that is not linearizable. */
  check(): void {
    for (const [key, operations] of byKey(this.#recorder.history)) {
      const { verdict } = checkHistory(VERSIONED_OBJECT, operations);
      if (verdict !== 'violated') continue;
      const shown = minimalViolation(VERSIONED_OBJECT, operations).map(describe);
      throw new Error(`the history of ${key} is not linearizable:\n${shown.join('\n')}`);
    }
  }

  #what(): ObjectInput['kind'] {
    const roll = this.#random.float();
    if (roll < 0.5) return 'read';
    if (roll < 0.65) return 'create';
    return roll < 0.95 ? 'update' : 'remove';
  }

  /** Returns whether there was an answer. */
  async #do(client: number, machine: SimMachine, key: string, kind: ObjectInput['kind']): Promise<boolean> {
    if (machine.life?.node.control() === undefined) return false;
    const register = this.#seen.get(key);
    if (register === undefined && (kind === 'update' || kind === 'remove')) return true;
    const input = this.#input(kind, register);
    const pending = this.#recorder.begin(client, key, input);
    const { disturbances } = this.#cluster;
    try {
      const output = await this.#ask(machine, key, input, register);
      if (output === undefined) pending.forget();
      else pending.end(output);
      return true;
    } catch (error) {
      const refusal = refusalOf(error, kind);
      if (kind === 'read') pending.forget();
      // A follower may have repeated the call to the leader. The refusal may then be due to the first attempt.
      else if (refusal === undefined || disturbances !== this.#cluster.disturbances) pending.end(undefined);
      // The object with this id is gone, but another one with its name may exist.
      else if (refusal.kind === 'absent') pending.forget();
      else pending.end(refusal);
      return refusal !== undefined;
    }
  }

  #input(kind: ObjectInput['kind'], register: Register | undefined): ObjectInput {
    const value = `v${++this.#values}`;
    if (kind === 'create') return { kind, value };
    if (kind === 'update') return { kind, value, version: Number(register?.version ?? 0n) };
    return { kind };
  }

  async #ask(
    machine: SimMachine,
    key: string,
    input: ObjectInput,
    register: Register | undefined,
  ): Promise<ObjectOutput | undefined> {
    const control = this.#cluster.control(machine);
    const call = { signal: NEVER, timeoutMs: ANSWER_MS };
    const done: ObjectOutput = { kind: 'done' };
    const configId = register?.id ?? '';
    switch (input.kind) {
      case 'read': {
        const { configs } = await control.listConfigs({ filters: { names: [key] } }, call);
        const [config] = configs;
        if (config === undefined) return { kind: 'absent' };
        const version = config.meta?.version?.index ?? 0n;
        this.#seen.set(key, { id: config.id, version });
        return { kind: 'found', value: config.spec?.annotations?.labels[LABEL] ?? '', version: Number(version) };
      }
      case 'create':
        await control.createConfig({ spec: specOf(key, input.value) }, call);
        return done;
      case 'update': {
        const configVersion = { index: register?.version ?? 0n };
        await control.updateConfig({ configId, configVersion, spec: specOf(key, input.value) }, call);
        return done;
      }
      case 'remove':
        await control.removeConfig({ configId }, call);
        return done;
    }
  }
}

function specOf(name: string, value: string) {
  return { annotations: { name, labels: { [LABEL]: value } }, data: new TextEncoder().encode(name) };
}

/** What a refusal says about the object; undefined if the result is unknown. */
function refusalOf(error: unknown, kind: ObjectInput['kind']): ObjectOutput | undefined {
  if (!isSwarmError(error)) return undefined;
  if (kind === 'create' && error.code === Code.ALREADY_EXISTS) return { kind: 'exists' };
  if (error.code === Code.NOT_FOUND) return { kind: 'absent' };
  return error.message.includes('update out of sequence') ? { kind: 'conflict' } : undefined;
}

function describe({ client, input, output, invoked, returned }: Operation<ObjectInput, ObjectOutput>): string {
  return `${invoked}-${returned ?? ''} client ${client} ${JSON.stringify(input)} ${JSON.stringify(output ?? 'unknown')}`;
}
