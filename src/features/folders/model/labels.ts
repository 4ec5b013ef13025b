/** On a config that stands for a file of a project: whether git tracked the file when it was sent. */
export const TRACKED_LABEL = 'com.swarmkit.tracked';
