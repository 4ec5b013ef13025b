import { isSwarmImage, type Node } from '../../../api/index.js';
import { hasAbility, SINCE_0_11 } from '../../../specs/abilities.js';
import { LABEL_RULES } from '../../labels/model/label-rules.js';
import { isLeaderStock } from '../../leader-abilities.js';
import { localImagesOf } from './builds.js';
import type { DeployTarget } from './placement.js';
import type { Project } from './project.js';
import type { Remarks } from './remarks.js';
import type { StackFile } from './stack-file.js';

/**
 * If the leader runs stock Docker or an early release, refuses the labels and copied images that such a leader would
 * accept and then ignore.
 */
export function checkLeader(project: Project, file: StackFile, nodes: readonly Node[], remarks: Remarks): void {
  const leader = nodes.find((node) => isLeaderStock([node]));
  if (leader === undefined) return;
  const cause = `the leader ${leader.description?.hostname ?? leader.id} is stock`;
  for (const [name, { labels, deploy }] of Object.entries(file.services)) {
    for (const { label, loss, ability } of LABEL_RULES) {
      // A rule with an `ability` belongs to a later release. The plan only warns of such a label, so it is not refused.
      if (loss === undefined || ability !== undefined || (labels[label] ?? deploy.labels[label]) === undefined)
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

/**
 * Refuses copied images while the manager in use or the leader is too old to accept images from users who are not
 * admins. Call it only for such a user.
 */
export function checkUsersImages(project: Project, { nodes, nodeId }: DeployTarget, remarks: Remarks): void {
  const older = nodes.find(
    (node) => (node.id === nodeId || node.managerStatus?.leader === true) && !hasAbility(node, SINCE_0_11),
  );
  if (older === undefined) return;
  const cause = `only an admin can send an image straight to the nodes until the manager ${older.description?.hostname ?? older.id} is upgraded`;
  for (const { users } of localImagesOf(project).filter(({ repository }) => isSwarmImage(repository))) {
    for (const { name, service } of users) {
      const remedy =
        service.pull_policy === 'never' && service.build === undefined
          ? 'push it to a registry, name it there, and remove pull_policy'
          : `name a registry to push it to, as in "image: registry.example.org/${project.name}-${name}"`;
      remarks.refuse(`services.${name}.image`, `${cause}: ${remedy}`);
    }
  }
}
