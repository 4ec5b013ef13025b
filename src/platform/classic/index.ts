export { NodeConnector } from './connector.js';
