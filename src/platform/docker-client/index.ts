export type { EngineTls } from './address.js';
export * from './client.js';
export { engineError, unreachable } from './engine-error.js';
export * from '../../features/images/model/image-fingerprint.js';
export * from './json-stream.js';
export * from './log-frames.js';
export { RawStream } from './raw-stream.js';
export * from './types.js';
