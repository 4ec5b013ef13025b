export * from './alerts-label.js';
export * from './labels.js';
