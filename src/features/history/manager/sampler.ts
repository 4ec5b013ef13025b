import type { Reading } from '../../../manager/metrics/index.js';
import { by, type Store } from '../../../store/index.js';
import type { UsageServer } from '../../usage/manager/index.js';
import type { Sample } from './charts.js';
import { ownerOf } from './owner.js';

export interface SamplerDeps {
  readonly store: Pick<Store, 'view'>;
  readonly usage: Pick<UsageServer, 'lastMinute' | 'disks' | 'takeBoots'>;
  /** The proxy's counters. */
  readonly requests: () => readonly Reading[];
}

/** Sums up usage and requests for each node, service and stack. */
export class Sampler {
  #counters = new Map<string, number>();

  constructor(private readonly deps: SamplerDeps) {
    this.take();
  }

  /** Has the requests since the last call. */
  take(): Sample {
    const { store, usage } = this.deps;
    const sample = new Map<string, Record<string, number>>();
    const add = (subject: string, values: Readonly<Record<string, number>>): void => {
      const sums = sample.get(subject) ?? {};
      for (const [name, value] of Object.entries(values)) sums[name] = (sums[name] ?? 0) + value;
      sample.set(subject, sums);
    };
    const [disks, requests] = [usage.disks(), this.#newRequests()];
    store.view((tx) => {
      const addToService = (id: string, values: Readonly<Record<string, number>>): void => {
        const owner = ownerOf(tx, tx.get('service', id)?.spec?.annotations);
        for (const [kind, name] of Object.entries(owner)) if (name !== '') add(`${kind} ${name}`, values);
      };
      for (const { id, cpus, memoryBytes: memory, tasks } of usage.lastMinute()) {
        const disk = disks.get(id);
        const values = { cpus, memory, tasks, ...(disk && { disk: disk.usedBytes, diskTotal: disk.totalBytes }) };
        if (tx.get('node', id) === undefined) addToService(id, values);
        else add(`node ${id}`, values);
      }
      for (const { service, values } of requests)
        addToService(tx.find('service', by.name(service))[0]?.id ?? '', values);
    });
    return sample;
  }

  #newRequests(): readonly { readonly service: string; readonly values: Record<string, number> }[] {
    const before = this.#counters;
    this.#counters = new Map();
    return this.deps.requests().flatMap(({ suffix, labels, value }) => {
      const { url, service = '', status } = labels;
      if (status === undefined && suffix !== '_sum') return [];
      const key = `${url} ${status}`;
      const old = before.get(key) ?? 0;
      this.#counters.set(key, value);
      // The counters of a route begin again when it is added again.
      const added = value < old ? value : value - old;
      const values =
        status === undefined ? { seconds: added } : { requests: added, errors: status === '5xx' ? added : 0 };
      return { service, values };
    });
  }
}
