import { Takeover_State } from '../../../api/index.js';
import type { AdoptedVolumes } from '../../data/manager/deps.js';
import { dataRecord, dataRecords } from '../../data/model/index.js';
import { stillTakingOverError } from '../model/admission.js';
import { adoptedProjects } from '../model/adopted-projects.js';
import { isAdoptedVolume } from '../model/handback-places.js';
import { projectOf, takeovers } from '../model/takeovers.js';

const { SWITCHING, REVERTING } = Takeover_State;

/**
 * Answers the data feature's questions about volumes that a stack has taken over from a Compose project. It tells on
 * which node they came from Compose, and refuses to move them while a revert may still start Compose on them.
 */
export const adoptedVolumes: AdoptedVolumes = {
  nodeOf: (tx, stack, { name, labels }) => {
    const adopted = adoptedProjects.get(tx, stack);
    return adopted !== undefined && isAdoptedVolume(adopted, name, labels) ? adopted.nodeId : undefined;
  },
  checkMayLeave: (tx, volume, nodeId) => {
    for (const takeover of takeovers.all(tx)) {
      const { stack, nodeId: projectNodeId } = projectOf(takeover);
      const mayResume = takeover.state === SWITCHING || takeover.state === REVERTING;
      const isOwn = takeover.request?.claims.includes(volume) === true || dataRecord(tx, volume)?.stack === stack;
      if (mayResume && isOwn && nodeId !== projectNodeId) throw stillTakingOverError(stack, takeover);
    }
  },
  forget: (tx, random, stack, volume) => {
    const adopted = adoptedProjects.get(tx, stack);
    if (adopted === undefined) return;
    const remaining = {
      volumes: adopted.volumes.filter(({ name }) => name !== volume),
      anonymousVolumes: adopted.anonymousVolumes.filter(({ source }) => source !== volume),
      folders: adopted.folders.filter((folder) => folder.volume !== volume),
      binds: adopted.binds,
    };
    const hasData =
      Object.values(remaining).flat().length > 0 || dataRecords(tx).some((record) => record.stack === stack);
    if (hasData) adoptedProjects.put(tx, random, { ...adopted, ...remaining });
    else adoptedProjects.remove(tx, stack);
  },
};
