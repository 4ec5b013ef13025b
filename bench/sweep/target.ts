import { NEVER } from '../../src/base/index.js';
import type { Service } from '../../src/api/index.js';
import { VERSIONS_LABEL } from '../../src/features/secret-versions/model/labels.js';
import { by, TABLE_NAMES, type Objects, type TableName } from '../../src/store/index.js';
import type { SweptSwarm } from './swept-swarm.js';

/** Something that a user or a client can ask of a manager. */
export interface Use {
  readonly name: string;
  /** Uses that remove or stop something are tried on spare objects, so that the load stays for the next ones. */
  readonly effect: 'reads' | 'changes' | 'ends';
  /** Resolves with the refusal, if there is one. */
  readonly run: (target: Target, signal: AbortSignal) => Promise<string | undefined>;
}

/** A service of a stack. It runs on the workers of a pool, by default `main`. Without replicas it is global. */
export interface Declared {
  readonly replicas?: number;
  readonly image?: string;
  readonly pool?: string;
}

export const CALL = { signal: NEVER };

export function effectOf(name: string, isRead: boolean): Use['effect'] {
  if (/remove|\brm\b|delete|stop|drain|pause|forget|prune|hold/i.test(name)) return 'ends';
  return isRead ? 'reads' : 'changes';
}

/** The objects that a use is about: those of one stack, whose main service is `web`. */
export class Target {
  constructor(
    readonly swarm: SweptSwarm,
    readonly stack: string,
    readonly nodeId: string,
    readonly services: Readonly<Record<string, Declared>>,
  ) {}

  get service(): Service | undefined {
    return this.object('service');
  }

  object<T extends TableName>(table: T): Objects[T] | undefined {
    const finders = {
      task: () => by.slot(this.service?.id ?? '', 1n),
      node: () => by.idPrefix(this.nodeId),
      cluster: by.all,
    };
    const finder = table in finders ? finders[table as keyof typeof finders]() : by.name(this.#nameIn(table));
    return this.swarm.cluster.view((tx) => tx.find(table, finder))[0];
  }

  /** What stands for a kind of object in an operand, a path or a field. Undefined for other words. */
  idOf(kind: string): string | undefined {
    const table = TABLE_NAMES.find((name) => name === kind.replace(/s$/, ''));
    return table === undefined ? undefined : (this.object(table)?.id ?? 'missing');
  }

  /** Creates those of its objects that no stack file declares. */
  async complete(): Promise<void> {
    const { control } = this.swarm;
    const annotations = (table: TableName) => ({ name: this.#nameIn(table), labels: { [VERSIONS_LABEL]: '3' } });
    const data = new Uint8Array(8);
    const accessMode = { accessType: { case: 'mount', value: {} } } as const;
    const creations = {
      secret: () => control.createSecret({ spec: { annotations: annotations('secret'), data } }, CALL),
      config: () => control.createConfig({ spec: { annotations: annotations('config'), data } }, CALL),
      network: () => control.createNetwork({ spec: { annotations: annotations('network') } }, CALL),
      volume: () =>
        control.createVolume(
          { spec: { annotations: annotations('volume'), driver: { name: 'csi' }, accessMode } },
          CALL,
        ),
      extension: () => control.createExtension({ annotations: annotations('extension') }, CALL),
      resource: () => control.createResource({ annotations: annotations('resource'), kind: 'shop-extension' }, CALL),
    };
    for (const [table, make] of Object.entries(creations))
      if (this.object(table as TableName) === undefined) await make();
  }

  #nameIn(table: TableName): string {
    return table === 'service' ? `${this.stack}_web` : `${this.stack}-${table}`;
  }
}
