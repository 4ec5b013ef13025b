import { ContainerNames } from '../../../api/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import type { Store } from '../../../store/index.js';
import { servicesWithContainerName } from '../model/container-names.js';

export function containerNamesService(store: Store): BoundService {
  return bindService(ContainerNames, {
    resolveContainerName: async ({ name }) => ({ services: store.view((tx) => servicesWithContainerName(tx, name)) }),
  });
}
