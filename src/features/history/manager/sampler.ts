import type { Reading } from '../../../manager/metrics/index.js';
import { by, type ReadTransaction, type Store } from '../../../store/index.js';
import type { UsageServer } from '../../usage/manager/index.js';
import type { Measures, Sample } from './charts.js';
import { serviceAndStackOf } from './subjects.js';

export interface SamplerDeps {
  readonly store: Pick<Store, 'view'>;
  readonly usage: Pick<UsageServer, 'lastMinute' | 'disks' | 'takeBoots'>;
  /**
   * Reads the proxy's counters: the number of requests by URL and status, and their total duration in seconds by URL.
   */
  readonly requests: () => readonly Reading[];
}

/** Sums up usage and requests for each node, service and stack. */
export class Sampler {
  /** The proxy's counters at the last sample, by URL and status. */
  #counters = new Map<string, number>();

  constructor(private readonly deps: SamplerDeps) {
    // The first sample is discarded. Taking it remembers the counters, so that the next one has only new requests.
    this.take();
  }

  /** The usage of the last minute, and the requests since the last call. */
  take(): Sample {
    const { store, usage } = this.deps;
    const sample = new Map<string, Record<string, number>>();
    const add = (subjects: readonly string[], measures: Measures): void => {
      for (const subject of subjects) {
        const sums = sample.get(subject) ?? {};
        for (const [name, value] of Object.entries(measures)) sums[name] = (sums[name] ?? 0) + value;
        sample.set(subject, sums);
      }
    };
    const disks = usage.disks();
    const requests = this.#newRequests();
    store.view((tx) => {
      // Each id is that of a node or of a service.
      for (const { id, cpus, memoryBytes: memory, tasks } of usage.lastMinute()) {
        const disk = disks.get(id);
        const measures = { cpus, memory, tasks, ...(disk && { disk: disk.usedBytes, diskTotal: disk.totalBytes }) };
        const isNode = tx.get('node', id) !== undefined;
        add(isNode ? [`node ${id}`] : subjectsOfService(tx, id), measures);
      }
      for (const { serviceName, measures } of requests) {
        const [service] = tx.find('service', by.name(serviceName));
        add(subjectsOfService(tx, service?.id ?? ''), measures);
      }
    });
    return sample;
  }

  /** What each of the proxy's counters has gained since the last call. */
  #newRequests(): readonly { readonly serviceName: string; readonly measures: Measures }[] {
    const before = this.#counters;
    this.#counters = new Map();
    return this.deps.requests().flatMap(({ suffix, labels, value }) => {
      const { url, service: serviceName = '', status } = labels;
      const countsRequests = status !== undefined;
      const countsSeconds = suffix === '_sum';
      if (!countsRequests && !countsSeconds) return [];
      const key = `${url} ${status}`;
      const old = before.get(key) ?? 0;
      this.#counters.set(key, value);
      // A counter that has decreased has restarted at 0, which happens when its route is added again.
      const added = value < old ? value : value - old;
      const measures = countsRequests ? { requests: added, errors: status === '5xx' ? added : 0 } : { seconds: added };
      return { serviceName, measures };
    });
  }
}

/** The subjects in whose charts a service's usage counts: the service, and its stack if it has one. */
function subjectsOfService(tx: ReadTransaction, serviceId: string): readonly string[] {
  const { service, stack } = serviceAndStackOf(tx, tx.get('service', serviceId)?.spec?.annotations);
  return [...(service === '' ? [] : [`service ${service}`]), ...(stack === '' ? [] : [`stack ${stack}`])];
}
