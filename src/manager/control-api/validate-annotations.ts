import type { Annotations } from '../../api/index.js';
import { invalid } from '../../base/index.js';
import { OBJECT_NAME_LENGTH_MAX, PAYLOAD_NAME_LENGTH_MAX } from '../../specs/name-lengths.js';

const OBJECT_NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9_-]*[a-zA-Z0-9])?$/;
const PAYLOAD_NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9._-]*[a-zA-Z0-9])?$/;

/** Checks the name of a service or network. */
export function validateAnnotations(annotations: Annotations | undefined): void {
  const name = annotations?.name ?? '';
  if (name === '') throw invalid('meta: name must be provided');
  if (!OBJECT_NAME.test(name)) throw invalid('name must be valid as a DNS name component');
  if (name.length > OBJECT_NAME_LENGTH_MAX) throw invalid('name must be 63 characters or fewer');
}

/** Checks the name of a secret or config. */
export function validatePayloadAnnotations(annotations: Annotations | undefined): void {
  const name = annotations?.name ?? '';
  if (name === '') throw invalid('name must be provided');
  if (name.length > PAYLOAD_NAME_LENGTH_MAX || !PAYLOAD_NAME.test(name)) {
    throw invalid(
      'invalid name, only 64 [a-zA-Z0-9-_.] characters allowed, and the start and end character must be [a-zA-Z0-9]',
    );
  }
}
