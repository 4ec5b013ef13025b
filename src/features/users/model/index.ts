export * from './user-grant.js';
