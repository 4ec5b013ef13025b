import { readFile, writeFile } from 'node:fs/promises';

import type { Logger } from '../../base/index.js';
import { itemsOf, namesOf, type Changes, type FoundItem, type ItemOf } from '../../overlay/index.js';
import { PassRules } from './pass-rules.js';
import { ReservedPorts } from './reserved-ports.js';
import { entranceRules, CONNTRACK_TIMEOUT, TABLE } from './rules.js';
import { Table } from './tables.js';
import { runAll, runTool } from './tools.js';

/** Forwards the published ports of this machine to the ingress network. */
export class IngressLink {
  readonly pass = new PassRules();
  readonly #table = new Table('entrance', TABLE, (item) => entranceRules(item, this.#hasConntrackTimeout));
  readonly #ports: ReservedPorts;
  #reservation: ItemOf<'reservation'> | undefined;
  #hasConntrackTimeout = false;
  #hasTable = false;
  /** The setting that this process has turned on. */
  #routed: string | undefined;

  constructor(private readonly log: Logger) {
    this.#ports = new ReservedPorts(log);
  }

  async read(): Promise<readonly FoundItem[]> {
    const [pass, table] = await Promise.all([this.pass.read(), this.#readTable()]);
    return [...pass, ...table, ...(this.#reservation ? [this.#reservation] : [])];
  }

  async apply(changes: Changes): Promise<void> {
    const { put, remove } = changes;
    if (namesOf(put, 'entrance').length > 0) this.#hasConntrackTimeout ||= await acceptsConntrackTimeout();
    await runAll([
      ...namesOf(put, 'pass').map(() => () => this.pass.put()),
      () => this.#applyTable(changes),
      ...namesOf(remove, 'pass').map(() => () => this.pass.remove()),
      ...itemsOf(put, 'reservation').map((item) => async () => this.#reserve(item)),
      ...namesOf(remove, 'reservation').map(() => async () => this.close()),
    ]);
  }

  /** Releases the ports, but leaves the rules in place. */
  close(): void {
    this.#reserve(undefined);
  }

  async #readTable(): Promise<readonly FoundItem[]> {
    const found = await this.#table.read(undefined);
    const [item] = itemsOf(found, 'entrance');
    if (this.#hasTable && found.length === 0) {
      const remedy = "if Docker's rules are gone too, restart it and restore your rules in DOCKER-USER";
      this.log.warn({ remedy }, 'another program has removed the rules for published ports: restoring them');
    }
    this.#hasTable = found.length > 0;
    return item === undefined || (await isOn(loopbackRouting(item)))
      ? found
      : [{ kind: 'entrance', name: '', isUnknown: true }];
  }

  /** The loopback addresses are routed only while the rules protect them. */
  async #applyTable(changes: Changes): Promise<void> {
    if (this.#routed !== undefined && namesOf(changes.remove, 'entrance').length > 0 && (await isOn(this.#routed))) {
      await writeFile(this.#routed, '0');
    }
    await this.#table.apply(undefined, changes);
    if (namesOf(changes.remove, 'entrance').length > 0) this.#hasTable = false;
    for (const path of itemsOf(changes.put, 'entrance').map(loopbackRouting)) {
      this.#hasTable = true;
      if (await isOn(path)) continue;
      await writeFile(path, '1');
      this.#routed = path;
    }
  }

  #reserve(item: ItemOf<'reservation'> | undefined): void {
    this.#reservation = item;
    this.#ports.keep(item?.ports ?? []);
  }
}

/** The setting that connections of this machine to itself need, because their replies return over the bridge. */
function loopbackRouting({ bridge }: ItemOf<'entrance'>): string {
  return `/proc/sys/net/ipv4/conf/${bridge}/route_localnet`;
}

async function isOn(setting: string): Promise<boolean> {
  return (await readFile(setting, 'utf8').catch(() => '')) === '1\n';
}

function acceptsConntrackTimeout(): Promise<boolean> {
  return runTool(undefined, ['nft', '--check', '-f', '-'], `table ${TABLE}-check {\n${CONNTRACK_TIMEOUT}\n}\n`).then(
    () => true,
    () => false,
  );
}
