/** Prunes for a disk so full that the engine cannot create the containers that would hold what is spared. */
import { ApiError, ApiVersion, Filters, type HttpRequest } from '../http/index.js';
import { hasPrunedLabels, pruneUntilMs, type MachineEngine } from '../routes/index.js';
import type { VolumesAndImages } from './spared.js';

/** From this API version on, a prune takes only volumes with the label, unless it has the filter `all`. */
const ONLY_ANONYMOUS = '1.42';
const ANONYMOUS_LABEL = 'com.docker.volume.anonymous';

type Labels = Readonly<Record<string, string>> | null;

interface UsedVolume {
  readonly Name: string;
  readonly Driver: string;
  readonly Options: Labels;
  readonly Labels: Labels;
  readonly UsageData: { readonly Size: number; readonly RefCount: number };
}

interface UsedImage {
  readonly Id: string;
  readonly RepoTags: readonly string[] | null;
  readonly RepoDigests: readonly string[] | null;
  readonly Labels: Labels;
  /** In seconds. */
  readonly Created: number;
  readonly Containers: number;
}

interface DiskUsage {
  readonly LayersSize: number;
  readonly Images: readonly UsedImage[] | null;
  readonly Volumes: readonly UsedVolume[] | null;
}

export interface PruneReport {
  readonly VolumesDeleted?: readonly string[] | null;
  readonly ImagesDeleted?: readonly ImageDeletion[] | null;
  readonly SpaceReclaimed: number;
}

interface ImageDeletion {
  readonly Untagged?: string;
}

export interface Prune {
  readonly machine: MachineEngine;
  readonly request: HttpRequest;
  readonly spared: VolumesAndImages;
  readonly nowMs: number;
}

export async function removeVolumes(prune: Prune): Promise<PruneReport> {
  const { machine, request, spared } = prune;
  const versions = [request.version, ApiVersion.parse(await machine.apiVersion(request.signal))];
  const filters = Filters.parse(request.query, ['label', 'label!', 'all']);
  const takesNamed = filters.boolean('all') === true || versions.some((version) => version.lessThan(ONLY_ANONYMOUS));
  const report = { VolumesDeleted: [] as string[], SpaceReclaimed: 0 };
  for (const { Name, Driver, Options, Labels, UsageData } of (await diskUsage(prune, 'volume')).Volumes ?? []) {
    if (Driver !== 'local' || Object.keys(Options ?? {}).length > 0 || UsageData.RefCount > 0) continue;
    if (spared.volumes.includes(Name) || !hasPrunedLabels(filters, Labels ?? {})) continue;
    if (!takesNamed && !Object.hasOwn(Labels ?? {}, ANONYMOUS_LABEL)) continue;
    if ((await remove(prune, `/volumes/${encodeURIComponent(Name)}`)) === undefined) continue;
    report.VolumesDeleted.push(Name);
    report.SpaceReclaimed += Math.max(0, UsageData.Size);
  }
  return report;
}

export async function removeImages(prune: Prune): Promise<PruneReport> {
  const filters = Filters.parse(prune.request.query, ['label', 'label!', 'dangling', 'until']);
  const untilMs = pruneUntilMs(filters.get('until'), prune.nowMs) ?? Infinity;
  const takesTagged = filters.boolean('dangling') === false;
  const before = await diskUsage(prune, 'image');
  const ImagesDeleted: ImageDeletion[] = [];
  for (const { Id, RepoTags, RepoDigests, Labels, Created, Containers } of before.Images ?? []) {
    const [tags = [], digests = []] = [RepoTags, RepoDigests].map((names) =>
      (names ?? []).filter((name) => !name.startsWith('<none>')),
    );
    if (Containers > 0 || Created * 1_000 > untilMs || !hasPrunedLabels(filters, Labels ?? {})) continue;
    if (tags.length > 0 && (!takesTagged || tags.some((tag) => prune.spared.images.includes(tag)))) continue;
    const names = [...tags, ...digests];
    for (const name of names.length > 0 ? names : [Id]) {
      ImagesDeleted.push(...((await remove(prune, `/images/${encodeURIComponent(name)}`)) ?? []));
    }
  }
  const after = await diskUsage(prune, 'image');
  return { ImagesDeleted, SpaceReclaimed: Math.max(0, before.LayersSize - after.LayersSize) };
}

function diskUsage({ machine, request }: Prune, type: 'image' | 'volume'): Promise<DiskUsage> {
  return machine.json({ method: 'GET', path: '/system/df', query: new URLSearchParams({ type }) }, request.signal);
}

/** Undefined if the engine refuses. Its own prune continues then too. */
async function remove({ machine, request }: Prune, path: string): Promise<readonly ImageDeletion[] | undefined> {
  try {
    return (await machine.json<ImageDeletion[] | undefined>({ method: 'DELETE', path }, request.signal)) ?? [];
  } catch (error) {
    if (!(error instanceof ApiError) || error.kind === 'unavailable') throw error;
    return undefined;
  }
}
