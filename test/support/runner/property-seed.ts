import fc from 'fast-check';

/**
 * Property tests use the same seed in every run, so that failures are reproducible. `PROPERTY_SEED=7 npm test -- unit`
 * sets another seed.
 */
fc.configureGlobal({ seed: Number(process.env['PROPERTY_SEED'] ?? 1) });
