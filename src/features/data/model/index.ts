export * from './data-label.js';
export * from './data-pin.js';
export * from './data-record.js';
export * from './data-records.js';
export * from './labels.js';
export * from './local-volumes.js';
export * from './volume-handover.js';
export * from './volume-rivals.js';
