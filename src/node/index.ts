export * from './options.js';
export * from './swarm-node.js';
export * from './node.js';
export { removeOwnFiles } from './own-files.js';
export { RemotesFile } from './remotes-file.js';
