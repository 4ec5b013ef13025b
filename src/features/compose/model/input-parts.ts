// Tells which inputs of a build have changed since the deployed image was built. Whether the image is new is decided
// elsewhere, by the hash of all inputs.
import { createHash } from 'node:crypto';

import { PlannedStep_ImageCause } from '../../../api/index.js';
import { cutAt } from '../../../base/index.js';

const { BASE_IMAGE, DOCKERFILE, FILES, BUILD_ARGUMENTS, BUILD_SETTINGS, IMAGE_LOST, UNKNOWN_EARLIER_INPUTS } =
  PlannedStep_ImageCause;

/** Short, because two hashes that are equal by chance only make a reason less exact. */
const PART_DIGITS = 8;

/** The hashes of a build's inputs. */
export interface InputParts {
  readonly base: string;
  readonly dockerfile: string;
  readonly files: string;
  readonly settings: string;
  /**
   * Covers the others and the build's arguments. These have no hash of their own, because everybody who may list services
   * could test guesses of a password against it.
   */
  readonly all: string;
}

const CAUSES = [
  ['base', BASE_IMAGE],
  ['dockerfile', DOCKERFILE],
  ['files', FILES],
  ['settings', BUILD_SETTINGS],
] as const;

const NAMES = [...CAUSES.map(([name]) => name), 'all'] as const;

export function partOf(inputs: unknown): string {
  return createHash('sha256').update(JSON.stringify(inputs)).digest('hex');
}

/** The value of the service's label, such as `base=1f0c3a9e,dockerfile=…`. */
export function inputPartsLabel(parts: InputParts): string {
  return NAMES.map((name) => `${name}=${parts[name].slice(0, PART_DIGITS)}`).join();
}

/**
 * Why a build does not keep the deployed image.
 * @param label the label of the deployed service.
 * @param isSameBuild whether the hash of all inputs, with what the builder adds, is the recorded one.
 */
export function imageCausesOf(
  label: string | undefined,
  parts: InputParts,
  isSameBuild: boolean,
): readonly PlannedStep_ImageCause[] {
  if (isSameBuild) return [IMAGE_LOST];
  const recorded = new Map((label ?? '').split(',').map((entry) => cutAt(entry, '=')));
  if (!NAMES.every((name) => recorded.has(name))) return [UNKNOWN_EARLIER_INPUTS];
  const hasChanged = (name: keyof InputParts): boolean => recorded.get(name) !== parts[name].slice(0, PART_DIGITS);
  const causes = CAUSES.flatMap(([name, cause]) => (hasChanged(name) ? cause : []));
  if (causes.length > 0) return causes;
  // Besides the arguments, only what comes from the builder is left, such as its default platform.
  return [hasChanged('all') ? BUILD_ARGUMENTS : BUILD_SETTINGS];
}
