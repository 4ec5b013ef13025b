export * from './pull-logins.js';
export * from './registry-auth.js';
export * from './registry-logins.js';
export * from './registry-prefix.js';
