import type { Service } from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { upstreamOf, type Upstream } from './upstream.js';

/** {@link upstreamOf} among the services in the store. */
export function storedUpstreamOf(tx: ReadTransaction, service: Service): readonly Upstream[] {
  return upstreamOf(service, (name) => tx.find('service', by.name(name))[0]);
}
