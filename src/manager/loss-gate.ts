import { containerOfSpec, nodeName, stackOf } from '../api/index.js';
import { argv, commandLine } from '../base/index.js';
import type { DataServer } from '../features/data/manager/index.js';
import {
  checkServiceLosses,
  lossesOfRepositorySecret,
  lossesOfSecret,
  type NodeLosses,
} from '../features/deployments/manager/index.js';
import type { ExplainServer } from '../features/explain/manager/index.js';
import { checkLossesNamed, LOSE_LABEL, lossIdsInLabel } from '../specs/losses.js';
import type { LossGate } from './control-api/index.js';

/** Connects the Control service with the features that know what a request would lose. */
export function createLossGate(
  explain: Pick<ExplainServer, 'forecast'>,
  data: Pick<DataServer, 'lossesWithNode'>,
  nodes: Pick<NodeLosses, 'ofService'>,
): LossGate {
  return {
    ofService: async (change, named, signal) => {
      const { serviceId, spec } = change;
      const hasMounts = (containerOfSpec(spec?.task)?.mounts.length ?? 0) > 0;
      const placesMatter = serviceId !== '' && (stackOf(spec) !== undefined || hasMounts);
      const slots = placesMatter ? await explain.forecast(change, signal) : [];
      const onNodes = await nodes.ofService(change, signal);
      return (tx, { before, after }) =>
        checkServiceLosses(tx, { before, after, requested: spec, rollback: change.rollback, slots }, named, onNodes);
    },
    checkSecretData: (tx, old, data, named) =>
      checkLossesNamed(
        [...lossesOfSecret(tx, old, data), ...lossesOfRepositorySecret(tx, old, data)],
        named,
        (ids) => `give the secret the label ${LOSE_LABEL}=${ids} in this change`,
      ),
    checkNodeRemoval: async (node, named, signal) => {
      const losses = await data.lossesWithNode(node.id, signal);
      const remove = commandLine(argv`swarmctl node rm ${nodeName(node)} --force`);
      checkLossesNamed(
        losses,
        [...named, ...lossIdsInLabel(node.spec?.annotations)],
        (ids) => `run ${remove} --lose ${ids}`,
      );
    },
  };
}
