export * from './cipher.js';
export { crc32c } from './crc32c.js';
export * from './entry-codec.js';
export * from './segment.js';
export * from './segment-file.js';
export * from './segment-log.js';
export * from './snapshot-file.js';
