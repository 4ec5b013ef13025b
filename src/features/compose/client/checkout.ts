import { posix } from 'node:path';
import { msFromTimestamp } from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { folderVolumesOf } from '../../data/model/sent-files.js';
import { listSentFiles, readSentFiles } from '../../folders/client/sent-files.js';
import { Checkout, type EarlierFile, type EarlierFiles, type KeptFile } from '../model/checkout.js';
import { managersRunSwarmd } from '../model/defaults.js';
import { configsOfBinds, earlierInConfig, earlierInVolumes } from '../model/earlier-files.js';
import { bindsOf, containersOfStack, type Bind, type ProjectPaths } from '../model/folder-roots.js';
import { missingFiles } from '../model/missing-files.js';
import type { ProjectDisk } from '../model/project-disk.js';
import type { Project } from '../model/project.js';

/**
 * Makes the {@link Checkout} of a project. It compares this machine's files with those that earlier deployments have
 * sent, and downloads the sent files that this machine lacks.
 */
export async function openCheckout(
  connection: Connection,
  project: Project,
  facts: ProjectPaths & { readonly disk: ProjectDisk },
): Promise<Checkout> {
  const { name: stack } = project;
  const { deployTarget } = facts;
  const binds = bindsOf(project, facts);
  const canList = managersRunSwarmd(deployTarget);
  const hasVolumes = containersOfStack(stack, deployTarget).some((container) => folderVolumesOf(container).length > 0);
  const folders = canList && hasVolumes ? await listSentFiles(connection, stack) : [];
  const inVolumes = earlierInVolumes(stack, folders, binds, facts);
  const others = binds.filter((bind) =>
    inVolumes.every(({ source, isReadOnly }) => !(isReadOnly ? bind.source === source : isWithin(bind.source, source))),
  );
  const earlier = [...(await earlierInConfigs(connection, stack, others, facts)), ...inVolumes];
  const kept = new Map<string, KeptFile>();
  const deleted = new Set<string>();
  for (const one of earlier) {
    const missing = missingFiles(one, binds, facts);
    const lacking = [...one.files].filter(([path]) => missing.kept.has(path));
    const wanted = new Set(lacking.map(([, file]) => file));
    const contents = one.folder && (await readSentFiles(connection, one.folder, wanted));
    for (const [path, file] of lacking) {
      const content = file.content ?? contents?.get(file) ?? new Uint8Array();
      const kind = file.kind as KeptFile['kind'];
      const isTracked = missing.kept.get(path) === true;
      kept.set(posix.join(one.source, path), { ...file, kind, isTracked, changedMs: 0, read: () => content });
    }
    for (const path of missing.deleted) deleted.add(posix.join(one.source, path));
  }
  return new Checkout(facts.disk, { folders, earlier, kept, deleted }, facts);
}

/** Reads the deployed configs that hold the files of these bind mounts. */
function earlierInConfigs(
  { control, call }: Connection,
  stack: string,
  binds: readonly Bind[],
  facts: ProjectPaths,
): Promise<readonly EarlierFiles[]> {
  return Promise.all(
    [...configsOfBinds(stack, binds, facts)].map(async ([source, references]) => {
      const filters = { idPrefixes: references.map(([, { configId }]) => configId) };
      const { configs } = await control.listConfigs({ filters }, call);
      const files = new Map<string, EarlierFile>();
      // Services may mount different versions of a file. The configs are sorted by age, so that the newest version
      // wins.
      for (const config of configs.toSorted(
        (a, b) => msFromTimestamp(a.meta?.createdAt) - msFromTimestamp(b.meta?.createdAt),
      )) {
        for (const [path, reference] of references)
          if (reference.configId === config.id) files.set(path, earlierInConfig(reference, config));
      }
      return { source, isReadOnly: true, files };
    }),
  );
}
