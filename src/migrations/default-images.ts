import { putSwarmRepository, swarmRepositorySettings } from '../features/backups/model/swarm-repository.js';
import { putSettings, storedSettings } from '../features/proxy/model/index.js';
import type { ImageSetting } from '../specs/default-image.js';
import type { WriteTransaction } from '../store/index.js';
import type { Random } from '../base/index.js';
import type { Migration, Step } from './migration.js';

/** The defaults of all releases up to 0.12.0. They stay as they are when today's defaults change. */
const PROXY_IMAGE = 'traefik:v3.7';
const RESTIC_IMAGE = 'restic/restic:0.18.1';

/**
 * Releases up to 0.12.0 did not record whether the image of the proxy, or of the swarm's repository, was the default or
 * the user's choice. Their default is recognised by its name.
 */
export const defaultImages: Migration = (view) => [
  ...marking(storedSettings(view), PROXY_IMAGE, putSettings),
  ...marking(swarmRepositorySettings(view), RESTIC_IMAGE, putSwarmRepository),
];

function marking<Settings extends ImageSetting>(
  settings: Settings | undefined,
  defaultThen: string,
  put: (tx: WriteTransaction, random: Random, settings: Settings) => void,
): readonly Step[] {
  if (settings === undefined || settings.defaultImage !== undefined) return [];
  const defaultImage = settings.image === defaultThen ? defaultThen : '';
  return [(tx, random) => put(tx, random, { ...settings, defaultImage })];
}
