export { ImageServer } from './image-server.js';
export { ImageSupply } from './image-supply.js';
