/** Local volumes that tasks stay with: the Data service, moves, and findings. */
export { sharedNodeWarnings } from './assign.js';
export { askForChanges } from './changed-files.js';
export { dataFindings } from './findings.js';
export { checkFoldersBeforeRestart } from './gone-folders.js';
export { supplyImage, type SupplyDeps } from './move-images.js';
export { checkNoSuccessor, checkUndoIsNewest, successorWarnings } from './old-copy-rules.js';
export { finalRefusal, isFinalRefusal, type Replacer, type Arrival } from './replacer.js';
export { beingRestoredError, nodeName, whatMovesWith } from './rules.js';
export { hasLostFiles, intactCompanions } from './standbys/findings.js';
export { followersOf, keepsStandbys } from './standbys/units.js';
export { servicesTiedTo } from './users.js';
export { isNodeLost } from '../model/index.js';
export { additionRemedy } from './member-remedy.js';
export { remedyForNode, removalRemedy } from './node-remedy.js';
export { dataCauseId, dataRemedy } from './troubles.js';
export { DataServer } from './data-server.js';
export { checkMembersOfRestore } from './member-moves.js';
