import {
  containerOfSpec,
  create,
  nameOf,
  SentFolderSchema,
  type ListedFile,
  type ListSentFilesRequest,
  type ReadSentFilesRequest,
  type Secret,
  type SentFolder,
  type Service,
} from '../../../api/index.js';
import { LONG_STEP, Pace, refusal, type Clock } from '../../../base/index.js';
import type { ReadTransaction, Store } from '../../../store/index.js';
import { listedFile, unpacked, type Archive } from '../../data/model/sent-files.js';
import { revisionsOf, servicesIn, servicesOfStack } from '../../stacks/model/index.js';
import { archiveAt, byFolder, folderRecord, idOfArchive, secretsOf } from '../model/records.js';

/** Both limits keep a message below the 4 MiB that a client accepts, even with the longest paths. */
const PATHS_PER_MESSAGE = 500;
const BYTES_PER_MESSAGE = 2 ** 20;

interface Index extends Omit<Archive, 'files'> {
  readonly files: readonly ListedFile[];
}

/** An archive in the spec of a service. */
interface Held {
  readonly service: Service;
  readonly secrets: readonly Secret[];
}

/** Reads the archives in a stack's secrets for the next deployment, which cannot read secrets itself. */
export class SentListing {
  /** A cache of each archive's id and index, keyed by its last secret. */
  readonly #indexes = new WeakMap<Secret, readonly [string, Index]>();

  constructor(private readonly deps: { readonly store: Store; readonly clock: Clock }) {}

  async *list(request: ListSentFilesRequest, signal: AbortSignal): AsyncGenerator<SentFolder, void, undefined> {
    const pace = new Pace(this.deps.clock, signal);
    for (const { volume, revision, currentId, always, once } of this.deps.store.view((tx) => foldersOf(tx, request))) {
      const settings = await this.#firstComplete(always, pace);
      const data = await this.#firstComplete(once, pace);
      const { service, secrets = [], files = [], spared = [], removed = [] } = settings ?? {};
      const archiveId = idOfArchive(secrets);
      const mounts = containerOfSpec(service?.spec?.task)?.mounts.filter(({ source }) => source === volume) ?? [];
      yield create(SentFolderSchema, {
        volume,
        revision,
        archiveId,
        serviceId: service?.id ?? '',
        secretNames: secrets.map(nameOf),
        isOutdated: archiveId !== currentId,
        isFile: files.length === 1 && mounts.every(({ volumeOptions }) => volumeOptions?.subpath === files[0]?.path),
      });
      for (const [field, list] of Object.entries({ settings: files, data: data?.files ?? [], spared, removed })) {
        for (let at = 0; at < list.length; at += PATHS_PER_MESSAGE)
          yield create(SentFolderSchema, { volume, [field]: list.slice(at, at + PATHS_PER_MESSAGE) });
      }
    }
  }

  async *read({ volume, serviceId, archiveId, positions }: ReadSentFilesRequest) {
    const secrets = this.deps.store.view((tx) => secretsOf(tx, tx.get('service', serviceId)?.spec?.task, volume));
    if (idOfArchive(secrets) !== archiveId)
      throw refusal(`somebody has just sent other files to ${volume}: run the command again`);
    const wanted = new Set(positions);
    const { files } = await archiveIn(secrets);
    const all = Buffer.concat(files.filter((_, at) => wanted.has(at)).map(({ content }) => content));
    for (let at = 0; at < all.length; at += BYTES_PER_MESSAGE) yield { data: all.subarray(at, at + BYTES_PER_MESSAGE) };
  }

  /**
   * The first of these archives that is complete. A service that a deployment has left out gets new versions of its
   * secrets, but no additional ones, so its archive may lack parts.
   */
  async #firstComplete(candidates: readonly Held[], pace: Pace): Promise<(Held & Index) | undefined> {
    for (const held of candidates) {
      const index = await this.#indexOf(held.secrets, pace);
      if (index !== undefined) return { ...held, ...index };
    }
    return undefined;
  }

  async #indexOf(secrets: readonly Secret[], pace: Pace): Promise<Index | undefined> {
    const last = secrets.at(-1);
    if (last === undefined) return undefined;
    const [id, known] = this.#indexes.get(last) ?? [];
    if (id === idOfArchive(secrets)) return known;
    const archive = await archiveIn(secrets).catch(() => undefined);
    if (archive === undefined) return undefined;
    const files: ListedFile[] = [];
    for (const file of archive.files) {
      files.push(listedFile(file));
      if (pace.isDue(LONG_STEP)) await pace.rest();
    }
    const index = { ...archive, files };
    this.#indexes.set(last, [idOfArchive(secrets), index]);
    return index;
  }
}

/** The folder volumes of a stack or of one of its revisions, each with its archives, the newest first. */
function foldersOf(tx: ReadTransaction, { stack, revision }: ListSentFilesRequest) {
  const current = byFolder(servicesOfStack(tx, stack));
  const earlier = revisionsOf(tx, stack).filter(({ number }) => number === revision);
  return [...(revision === 0 ? current : byFolder(earlier.flatMap(servicesIn)))].map(([volume, services]) => {
    const record = folderRecord(tx, volume, current.get(volume) ?? []);
    const order = [...record.archiveIds, archiveAt(record, revision)];
    const rank = ({ service, secrets }: Held): number =>
      2 * order.lastIndexOf(idOfArchive(secrets)) +
      Number(record.services.some(({ id, isCurrent }) => isCurrent && id === service.id));
    const [always = [], once = []] = (['always', 'once'] as const).map((sending) =>
      services.map((service) => ({ service, secrets: secretsOf(tx, service.spec?.task, volume, sending) })),
    );
    always.sort((a, b) => rank(b) - rank(a));
    return { volume, revision: record.revision, currentId: record.archiveIds.at(-1) ?? '', always, once };
  });
}

function archiveIn(secrets: readonly Secret[]): Promise<Archive> {
  return unpacked(Buffer.concat(secrets.flatMap(({ spec }) => spec?.data ?? [])));
}
