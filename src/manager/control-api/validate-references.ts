import type { ConfigReference, ContainerSpec, SecretReference } from '../../api/index.js';
import { invalid } from '../../base/index.js';

/** Refuses incomplete secret references, and two with the same file. */
export function validateSecretReferences(container: ContainerSpec): void {
  const files = new Map<string, string>();
  for (const reference of container.secrets) {
    if (reference.secretId === '' || reference.secretName === '') throw invalid('malformed secret reference');
    addTarget('secret', reference.secretName, reference.target, files);
  }
}

/**
 * Refuses incomplete config references, and two with the same file. The config of a credential spec must be among them,
 * with a runtime target.
 */
export function validateConfigReferences(container: ContainerSpec): void {
  const files = new Map<string, string>();
  for (const reference of container.configs) {
    if (reference.configId === '' || reference.configName === '') throw invalid('malformed config reference');
    addTarget('config', reference.configName, reference.target, files);
  }
  validateCredentialSpec(container);
}

function addTarget(
  kind: 'secret' | 'config',
  name: string,
  target: SecretReference['target'] | ConfigReference['target'],
  files: Map<string, string>,
): void {
  if (target.case === undefined) throw invalid(`malformed ${kind} reference, no target provided`);
  if (target.case !== 'file') return;
  const file = target.value.name;
  if (file === '') throw invalid(`malformed file ${kind} reference, invalid target file name provided`);
  const other = files.get(file);
  if (other !== undefined) {
    throw invalid(`${kind} references '${other}' and '${name}' have a conflicting target: '${file}'`);
  }
  files.set(file, name);
}

function validateCredentialSpec(container: ContainerSpec): void {
  const source = container.privileges?.credentialSpec?.source;
  if (source?.case !== 'config' || source.value === '') return;
  const known = container.configs.some(
    ({ configId, target }) => configId === source.value && target.case === 'runtime',
  );
  if (!known) {
    throw invalid(
      `CredentialSpec references config '${source.value}', but that config isn't in config references with RuntimeTarget`,
    );
  }
}
