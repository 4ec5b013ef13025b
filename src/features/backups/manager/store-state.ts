// One backup of the swarm: its encrypted state, and the built images that the repository lacks.
import { create, BackUpSwarmResponseSchema, type BackupPiece, type BackUpSwarmResponse } from '../../../api/index.js';
import { Code, isSwarmError, type Random } from '../../../base/index.js';
import { outputData, type TunnelOpener } from '../../../rpc/index.js';
import type { Store } from '../../../store/index.js';
import { rememberedServices } from '../../stacks/model/index.js';
import { openImage } from '../../images/manager/index.js';
import { backupSecret, sealedBackup, type BackupCrypto } from '../../operator/manager/index.js';
import { lineageOf } from '../model/index.js';
import { framed, STATE_HOST, STATE_KEEP, swarmFileName, swarmSnapshots } from '../model/swarm-series.js';
import type { RepositorySession } from './repository-session.js';
import { builtImages, declaredServices } from './state-plan.js';

/**
 * The scrypt parameters for the encryption key. They can be cheap, because the backup key is random and no password.
 */
const KEY_COST = { log2N: 10, r: 8, p: 1 };

export interface StoreStateDeps {
  readonly store: Store;
  readonly random: Random;
  readonly tunnels: TunnelOpener;
  readonly clusterId: string;
  readonly pieces: (signal: AbortSignal) => AsyncIterable<BackupPiece>;
}

/** What one backup of the swarm's state needs: a session with the repository, and the means to encrypt. */
export interface StateRun {
  readonly session: RepositorySession;
  readonly backupKey: string;
  readonly crypto: BackupCrypto;
}

/**
 * Stores the swarm's state and its built images, and then expires old snapshots. The state comes first, because the
 * images can take long, and could be built again.
 */
export async function storeState(
  deps: StoreStateDeps,
  { session, backupKey, crypto }: StateRun,
  signal: AbortSignal,
): Promise<BackUpSwarmResponse> {
  const { store, random, clusterId } = deps;
  const writer = store.view(lineageOf).at(-1) ?? clusterId;
  const listing = await session(['list', 'readable']);
  const stored = swarmSnapshots(listing, clusterId).filter((snapshot) => snapshot.writer === writer);
  const sealing = { secret: backupSecret(backupKey, 'the key of the backup'), cost: KEY_COST };
  const file = swarmFileName(clusterId);
  await session(
    ['store', file, writer],
    framed(sealedBackup(deps.pieces(signal), sealing, { random, crypto }, signal)),
  );
  const result = create(BackUpSwarmResponseSchema);
  const wanted = builtImages(store.view(declaredServices));
  for (const image of wanted) {
    const isThere =
      stored.some((snapshot) => snapshot.image === image) ||
      (await storeImage(deps, session, { image, writer }, signal));
    (isThere ? result.images : result.missingImages).push(image);
  }
  const own = ['--host', STATE_HOST, '--tag', writer, '--path', `/${file}`];
  await session(['expire', 'forget', ...own, '--group-by=', ...STATE_KEEP]);
  const kept = new Set([...wanted, ...builtImages(store.view(rememberedServices))]);
  const unused = stored.filter(({ image }) => image !== undefined && !kept.has(image)).map(({ id }) => id);
  if (unused.length > 0) await session(['expire', 'forget', ...unused]);
  return result;
}

/** Stores a built image. Returns false if no manager has the image; a separate finding reports that. */
async function storeImage(
  deps: StoreStateDeps,
  session: RepositorySession,
  { image, writer }: { readonly image: string; readonly writer: string },
  signal: AbortSignal,
): Promise<boolean> {
  using source = await openImage(image, deps, signal).catch((error: unknown) => {
    if (isSwarmError(error, Code.NOT_FOUND)) return undefined;
    throw error;
  });
  if (source === undefined) return false;
  await session(['store', swarmFileName(deps.clusterId, image), writer], framed(outputData(source)));
  return true;
}
