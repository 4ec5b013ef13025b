// Every label of our own. docs/reference/settings.md says what each one means, and who sets it.

export const LABEL_PREFIX = 'com.swarmkit.';
export const ATTACHMENT_LABEL_PREFIX = 'com.swarmkit.attachment.';
export const ABILITY_LABEL_PREFIX = 'com.swarmkit.can.';
export const NAME_SERVERS_LABEL = 'com.swarmkit.dns';
