export { AuditLog, resultOf, SOCKET_USER, TOKENS_READ, type AuditEvent, type AuditObserver } from './audit-log.js';
export { auditedService } from './audited-service.js';
export { objectName } from './object-name.js';
export { newest, readLog } from './read-log.js';
export { actionOf } from './subject.js';
