import { putSettings, storedSettings } from '../features/proxy/model/index.js';
import type { Migration } from './migration.js';

/**
 * While a site had basic auth, releases 0.12.0 to 0.15.0 stored the proxy's service in `protectedServiceId`. That hid
 * the proxy from a leader of 0.11.0, which knew no passwords. If `serviceId` is set too, such a leader has enabled the
 * proxy again, and its service counts.
 *
 * A leader of 0.15.0 reads the result, serves the sites with their passwords, and writes the earlier form again.
 */
export const protectedProxy: Migration = (view) => {
  const settings = storedSettings(view);
  if (settings === undefined || settings.protectedServiceId === '') return [];
  const serviceId = settings.serviceId || settings.protectedServiceId;
  return [(tx, random) => putSettings(tx, random, { ...settings, serviceId, protectedServiceId: '' })];
};
