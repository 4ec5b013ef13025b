import { posix } from 'node:path';
import type { Config, ConfigReference, SentFolder } from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import { listedFile } from '../../data/model/sent-files.js';
import { folderOfVolume, keyOfFile } from '../../folders/model/folder-names.js';
import { TRACKED_LABEL } from '../../folders/model/labels.js';
import type { EarlierFile, EarlierFiles } from './checkout.js';
import { containersOfStack, type Bind, type ProjectPaths } from './folder-roots.js';
import { sourceOfPath } from './folder-settings.js';
import { deployedContainer } from './placement.js';

/**
 * Lists the files that earlier deployments have sent into the volumes of folders that the project still mounts. If a
 * file is both in a writable volume and in the volume with a read-only copy, it is listed only for the writable volume.
 */
export function earlierInVolumes(
  stack: string,
  folders: readonly SentFolder[],
  binds: readonly Bind[],
  facts: ProjectPaths,
): readonly EarlierFiles[] {
  const named = new Map([...facts.settings].map(([source, { name }]) => [name, source]));
  const placed = folders.flatMap((folder) => {
    const { kind, path } = folderOfVolume(stack, folder.volume) ?? {};
    const source = named.get(folder.volume) ?? (path && sourceOfPath(path, facts));
    const isMounted = source && binds.some((bind) => isWithin(source, bind.source) || isWithin(bind.source, source));
    return isMounted ? { folder, kind, source, isReadOnly: kind === 'copy' } : [];
  });
  const written = placed.filter(({ isReadOnly }) => !isReadOnly);
  return placed.map(({ folder, kind, source, isReadOnly }) => {
    const isFile = folder.isFile && kind !== 'folder' && folder.settings[0]?.path === posix.basename(source);
    const files = folder.settings
      .map((file) => [isFile ? '' : file.path, file] as const)
      .filter(([path]) => !isReadOnly || !written.some((other) => isWithin(posix.join(source, path), other.source)));
    return { source, isReadOnly, folder, files: new Map(files) };
  });
}

/**
 * Finds the deployed configs that hold the files of each bind mount. The result maps the mount's source to pairs of a
 * path relative to that source and a config. Configs of other services, such as renamed or removed services, are used
 * only if the services with this mount have none.
 */
export function configsOfBinds(
  stack: string,
  binds: readonly Bind[],
  { deployTarget }: ProjectPaths,
): ReadonlyMap<string, readonly (readonly [string, ConfigReference])[]> {
  const all = containersOfStack(stack, deployTarget).flatMap(({ configs }) => configs);
  const found = [...Map.groupBy(binds, ({ source }) => source)].map(([source, own]) => {
    const withPath = (reference: ConfigReference) => {
      const steps = reference.target.case === 'file' ? reference.target.value.name.split('/') : [];
      const name = reference.configName.replace(/\.v\d+$/, '');
      const path = steps
        .map((_, at) => steps.slice(at + 1).join('/'))
        .find(
          (end) =>
            name === `${stack}_${keyOfFile(stack, posix.relative(deployTarget.directory, posix.join(source, end)))}`,
        );
      return path === undefined ? [] : [[path, reference] as const];
    };
    const active = own
      .flatMap(({ namedService }) => deployedContainer(namedService, deployTarget)?.configs ?? [])
      .flatMap(withPath);
    return [source, active.length > 0 ? active : all.flatMap(withPath)] as const;
  });
  return new Map(found.filter(([, references]) => references.length > 0));
}

/** Describes the file that a deployed config holds, with its content, owner and mode. */
export function earlierInConfig({ target }: ConfigReference, { spec }: Config): EarlierFile {
  const { mode = 0o644, uid = '', gid = '' } = target.case === 'file' ? target.value : {};
  const content = spec?.data ?? new Uint8Array();
  const tracked = spec?.annotations?.labels[TRACKED_LABEL];
  const facts = { mode, uid: Number(uid), gid: Number(gid), ...(tracked && { isTracked: tracked === 'true' }) };
  return { ...listedFile({ path: '', kind: 'file', content, ...facts }), content };
}
