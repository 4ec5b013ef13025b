export { clearTextNetworks, encryptionFindings } from './encryption-rules.js';
