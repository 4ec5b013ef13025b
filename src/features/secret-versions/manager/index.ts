export { asFallback, withDataOf, withDueData } from './payload-fallback.js';
export { EMPTY_DATA_WARNING, payloadFindings, payloadLabelWarning } from './payload-findings.js';
export { MANAGERS_LABELS, versionOf, withVersionsRemedy } from './payload-versions.js';
export { referencedIds, referencesOf, withCurrentNames, withReferences, type Names } from './references.js';
