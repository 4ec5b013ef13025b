import type { ServiceView } from '../../../specs/service-progress.js';
import { slotOfVolume, slotsAt, volumePatterns } from '../model/index.js';

/**
 * The part of a service that a move of the volumes restarts. If each replica has its own volume, the other replicas are
 * left out: one of them may be waiting for a node that is down.
 */
export function movedReplicas(view: ServiceView, volumes: readonly string[]): ServiceView {
  const { service, tasks } = view;
  const { spec } = service;
  const moved = volumePatterns(service).flatMap((pattern) =>
    volumes.flatMap((volume) => slotOfVolume(pattern, volume) ?? []),
  );
  if (spec?.mode.case !== 'replicated' || moved.length === 0 || moved.includes('all')) return view;
  const slots = slotsAt(Number(spec.mode.value.replicas), tasks).filter((slot) => moved.includes(slot));
  const mode = { ...spec.mode, value: { ...spec.mode.value, replicas: BigInt(slots.length) } };
  return {
    ...view,
    service: { ...service, spec: { ...spec, mode } },
    tasks: tasks.filter(({ slot }) => slots.includes(slot)),
  };
}
