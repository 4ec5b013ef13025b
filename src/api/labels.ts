// The labels of ours that belong to no feature. docs/reference/settings.md says what each one means.

export const LABEL_PREFIX = 'com.swarmkit.';
export const ATTACHMENT_LABEL_PREFIX = 'com.swarmkit.attachment.';
export const ABILITY_LABEL_PREFIX = 'com.swarmkit.can.';
