import { equals } from '@bufbuild/protobuf';

import {
  create,
  EncryptionKeySchema,
  JoinTokensSchema,
  noteRead,
  RootCASchema,
  seenAt,
  type Cluster,
  type ClusterSpec,
  type EncryptionKey,
  type KeyRotation,
  type RootCA,
  type Version,
} from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { withKeepImages } from '../../features/disks/model/index.js';
import { withLogLimits } from '../../features/logs/model/limits.js';
import {
  acceptsClearText,
  changeIngress,
  withNetworkOptions,
} from '../../features/encryption/model/cluster-options.js';
import { unexpired } from './blacklist.js';
import { redactedCluster } from './cluster-view.js';
import { commit, required, written, type ControlContext, type Handlers } from './deps.js';
import { missing } from './errors.js';
import { commonChecks, commonChoices, firstChoice, passing } from './filters.js';
import { createNetwork } from './network.js';
import { validateClusterSpec } from './validate-cluster.js';

/** Subsystem of the key that locks managers. Source: SwarmKit. */
const MANAGER_SUBSYSTEM = 'swarm-manager';

/** Maximum number of attempts of one update, if the root CA changes while the new one is being determined. */
const TRIES_MAX = 5;

/** Handlers for the cluster. They reply only with what {@link redactedCluster} returns. */
export function clusterHandlers(control: ControlContext): Handlers<'getCluster' | 'listClusters' | 'updateCluster'> {
  return {
    getCluster: async ({ clusterId }) => {
      if (clusterId === '') throw missing('cluster_id');
      return { cluster: redactedCluster(noteRead(control.store.view((tx) => required(tx, 'cluster', clusterId)))) };
    },
    listClusters: async ({ filters }, { signal }) => {
      const candidates = control.store.view((tx) => tx.find('cluster', firstChoice(commonChoices(filters))));
      const checks = commonChecks(filters, (cluster: Cluster) => cluster.spec?.annotations);
      const clusters = await passing(control, signal, candidates, checks);
      return { clusters: clusters.map((cluster) => redactedCluster(noteRead(cluster))) };
    },
    updateCluster: async ({ clusterId, clusterVersion, spec, rotation, networkOptions }, call) => {
      if (clusterId === '' || clusterVersion === undefined) throw missing('cluster_id', 'cluster_version');
      validateClusterSpec(spec);
      for (let tries = 1; ; tries++) {
        const seen = control.store.view((tx) => required(tx, 'cluster', clusterId)).rootCa ?? create(RootCASchema);
        const desired = await control.security.desiredRootCa(spec.caConfig, seen, call.signal);
        const reply = await commit(control, call, (tx) => {
          const old = required(tx, 'cluster', clusterId);
          if (!equals(RootCASchema, old.rootCa ?? create(RootCASchema), seen)) return undefined;
          const rootCa = withTokens(control, old, desired, rotation);
          const wanted = withNetworkOptions(tx, spec, old, networkOptions);
          const changed = { ...old, rootCa, acceptsClearText: acceptsClearText(old, networkOptions) };
          tx.update('cluster', updatedCluster(control, changed, wanted, clusterVersion, rotation));
          const cluster = redactedCluster(written(tx, 'cluster', clusterId));
          if (networkOptions === undefined) return { cluster };
          const ingress = changeIngress(tx, cluster, networkOptions, (next) => createNetwork(tx, control, next));
          return { cluster, ingress };
        });
        if (reply !== undefined) return reply;
        if (tries === TRIES_MAX) {
          throw new SwarmError(Code.ABORTED, 'the root CA of the cluster changes too often: try again');
        }
      }
    },
  };
}

function updatedCluster(
  control: ControlContext,
  old: Cluster,
  spec: ClusterSpec,
  version: Version,
  rotation: KeyRotation | undefined,
): Cluster {
  const nowMs = control.clock.nowMs();
  return {
    ...old,
    meta: seenAt(old, version),
    spec: withLogLimits(withKeepImages(spec, old.spec), old.spec),
    unlockKeys: unlockKeys(control, old.unlockKeys, spec, rotation),
    blacklistedCertificates: unexpired(old.blacklistedCertificates, nowMs),
  };
}

/** The root CA with new join tokens, where requested. The old tokens are invalid from then on. */
function withTokens(
  control: ControlContext,
  cluster: Cluster,
  rootCa: RootCA,
  rotation: KeyRotation | undefined,
): RootCA {
  if (rotation?.workerJoinToken !== true && rotation?.managerJoinToken !== true) return rootCa;
  const present = rootCa.joinTokens ?? create(JoinTokensSchema);
  return {
    ...rootCa,
    joinTokens: {
      ...present,
      ...(rotation.workerJoinToken ? { worker: control.security.newJoinToken(cluster) } : {}),
      ...(rotation.managerJoinToken ? { manager: control.security.newJoinToken(cluster) } : {}),
    },
  };
}

/** With autolock, managers have a key, and get a new one on request. Without autolock they have none. */
function unlockKeys(
  control: ControlContext,
  present: readonly EncryptionKey[],
  spec: ClusterSpec,
  rotation: KeyRotation | undefined,
): EncryptionKey[] {
  const isManagers = ({ subsystem }: EncryptionKey): boolean => subsystem === MANAGER_SUBSYSTEM;
  if (spec.encryptionConfig?.autoLockManagers !== true) return present.filter((key) => !isManagers(key));
  const isLocked = present.some(isManagers);
  if (isLocked && rotation?.managerUnlockKey !== true) return [...present];
  const key = control.security.newUnlockKey();
  if (isLocked) return present.map((known) => (isManagers(known) ? { ...known, key } : known));
  return [...present, create(EncryptionKeySchema, { subsystem: MANAGER_SUBSYSTEM, key })];
}
