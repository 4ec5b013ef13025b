export const FALLBACK_LABEL = 'com.swarmkit.fallback';
export const IGNORED_LABEL = 'com.swarmkit.ignored';
export const VERSIONS_LABEL = 'com.swarmkit.versions';
export const VERSION_LABEL = 'com.swarmkit.version';
export const VERSION_OF_LABEL = 'com.swarmkit.version.of';
