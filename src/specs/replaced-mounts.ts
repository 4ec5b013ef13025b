import { containerOfSpec, Mount_Type, type Mount, type Service, type ServiceSpec } from '../api/index.js';

/** Whether a rollback of the service would put other files in place of a volume or directory to which it writes. */
export function rollbackReplacesFiles({ spec, previousSpec }: Service): boolean {
  const earlier = writableMounts(previousSpec);
  return writableMounts(spec).some((now) =>
    earlier.some((one) => one.target === now.target && one.source !== now.source),
  );
}

export function writableMounts(spec: ServiceSpec | undefined): readonly Mount[] {
  const mounts = containerOfSpec(spec?.task)?.mounts ?? [];
  return mounts.filter(({ type, source, readonly }) => type !== Mount_Type.TMPFS && source !== '' && !readonly);
}
