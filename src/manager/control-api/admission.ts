// Extension point: features complete and check objects in the transaction of a request, so any error refuses it.
import { withOwnLogin, type NetworkSpec, type Node, type Service, type ServiceSpec } from '../../api/index.js';
import { checkTakeovers } from '../../features/adoption/model/admission.js';
import { asByPerson } from '../../features/automation/model/index.js';
import { checkVolumeOwners, withEarlierImage, withKeptVolumes } from '../../features/data/model/index.js';
import { checkOneNodePerVolume, checkSafeDrain, withDataPin } from '../../features/data/model/local-data.js';
import { withDefaultOptions } from '../../features/encryption/model/cluster-options.js';
import { checkSentinelMember } from '../../features/groups/model/sentinel-members.js';
import { checkPreviews, withPreviewMarks } from '../../features/previews/model/admission.js';
import { checkPreviewSize } from '../../features/previews/model/size.js';
import { checkHosts } from '../../features/proxy/model/checks.js';
import { withProxyNetwork } from '../../features/proxy/model/index.js';
import { checkOrder } from '../../features/start-order/model/service-order.js';
import { checkGrantedLimits, withGrantedLimits } from '../../features/users/model/preview-limits.js';
import { withoutLoseLabel } from '../../specs/losses.js';
import { checkMajorities } from '../../specs/member-drains.js';
import type { ReadTransaction } from '../../store/index.js';
import type { ServiceDraft, WriteContext } from './deps.js';

/** The spec to store for one that a user has sent or rolls back to. */
export function admitServiceSpec(tx: ReadTransaction, spec: ServiceSpec, old: Service | undefined): ServiceSpec {
  const marked = withGrantedLimits(tx, withPreviewMarks(tx, asByPerson(withOwnLogin(withoutLoseLabel(spec), old))));
  const mounted = withKeptVolumes(tx, withProxyNetwork(tx, marked));
  return withDataPin(tx, withEarlierImage(mounted, old?.spec), old);
}

export function admitService(
  tx: ReadTransaction,
  { successorOf, stackBefore }: WriteContext,
  { before, after, spec, isRollback }: ServiceDraft,
): void {
  checkPreviews(tx, after.spec ?? spec);
  checkPreviewSize(tx, { before, after, successorOf });
  checkGrantedLimits(tx, after.spec ?? spec);
  checkTakeovers(tx, after, before);
  checkHosts(tx, after, before?.spec, successorOf);
  checkVolumeOwners(tx, after, stackBefore);
  // The user cannot correct the labels of an earlier spec.
  if (!isRollback) {
    checkOneNodePerVolume(tx, spec, before);
    checkOrder(tx, after, before);
    checkSentinelMember(tx, after, before);
  }
}

export function admitNetworkSpec(tx: ReadTransaction, spec: NetworkSpec): NetworkSpec {
  return withDefaultOptions(tx, spec);
}

export function admitNode(tx: ReadTransaction, before: Node, after: Node): void {
  checkSafeDrain(tx, before, after);
  checkMajorities(tx, before, after);
}
