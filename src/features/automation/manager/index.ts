export type { ActKind, Acts, AutomationDeps } from './acts.js';
export { askByLabel, type ControlAccess } from './ask-by-label.js';
