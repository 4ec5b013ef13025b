import { isSwarmImage, type Node } from '../../../api/index.js';
import { LABEL_RULES } from '../../labels/model/label-rules.js';
import { isLeaderStock } from '../../leader-abilities.js';
import { localImagesOf } from './builds.js';
import type { Project } from './project.js';
import type { Remarks } from './remarks.js';
import type { StackFile } from './stack-file.js';

/**
 * If the leader runs stock Docker, refuses the labels and copied images that such a leader would
 * accept and then ignore.
 */
export function checkLeader(project: Project, file: StackFile, nodes: readonly Node[], remarks: Remarks): void {
  const leader = nodes.find((node) => isLeaderStock([node]));
  if (leader === undefined) return;
  const cause = `the leader ${leader.description?.hostname ?? leader.id} is stock`;
  for (const [name, { labels, deploy }] of Object.entries(file.services)) {
    for (const { label, loss, isLossTolerated } of LABEL_RULES) {
      if (loss === undefined || isLossTolerated === true || (labels[label] ?? deploy.labels[label]) === undefined)
        continue;
      remarks.refuse(`services.${name}`, `${cause}, so ${loss} (${label}): upgrade or demote it`);
    }
  }
  for (const { users } of localImagesOf(project).filter(({ repository }) => isSwarmImage(repository))) {
    const remedy = 'upgrade or demote it, or name a registry in image and add --push';
    for (const { name } of users)
      remarks.refuse(`services.${name}.image`, `${cause}, and does not distribute images: ${remedy}`);
  }
}
