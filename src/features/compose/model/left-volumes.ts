import { cleanPath } from '../../data/model/index.js';
import { localVolumesOf } from './mounts.js';
import type { DeployTarget } from './placement.js';
import { membersOf, type Project } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * Names the volumes of a removed stack that a new takeover leaves behind. Compose may have been started without the way
 * back, and then has other volumes than the stack had, such as new anonymous ones.
 */
export function noteLeftVolumes(project: Project, { records, leaving }: DeployTarget, remarks: Remarks): void {
  if (leaving === undefined) return;
  const members = membersOf(project);
  const mounted = new Set(members.flatMap(localVolumesOf).map(({ name }) => name));
  const unmounted = records.filter(({ volume }) => !mounted.has(volume));
  for (const { name, service } of members) {
    const targets = (service.volumes ?? []).map(({ target }) => cleanPath(target));
    for (const { volume, uses } of unmounted) {
      const use = uses.find((one) => one.service === `${project.name}_${name}` && targets.includes(one.target));
      if (use === undefined) continue;
      const text = `the stack gets Compose's ${use.target}, and leaves the files that it had there in`;
      const remedy = 'to continue with those instead, run docker compose down, and deploy without --adopt';
      remarks.note('left-volume', `services.${name}.volumes`, text, { about: volume, remedy });
    }
  }
}
