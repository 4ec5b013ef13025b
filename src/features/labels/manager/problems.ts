import { labelError, type ServiceSpec } from '../../../api/index.js';
import { LABEL_RULES, usesLabel } from '../model/label-rules.js';
import { checkVolumeLabels } from '../../backups/manager/volume-labels.js';
import { checkStandbyLabels } from '../../data/model/index.js';
import { cronSettings } from '../../jobs/manager/cron-settings.js';
import { versionsKept, type PayloadSpec } from '../../secret-versions/manager/payload-versions.js';
import { requestedStackSettings } from '../../stacks/model/stack-settings.js';

/** Parse the labels of a service. They throw if one is invalid. */
const SERVICE_PARSERS = [cronSettings, requestedStackSettings];
const RULE_PARSERS = LABEL_RULES.map((rule) => (spec: ServiceSpec | undefined) => usesLabel(rule, spec));

/**
 * Rejects a service with invalid labels, unless they are already stored like this. A stock manager may have
 * accepted them, and every later command of a user would fail otherwise.
 */
export function checkService(spec: ServiceSpec, stored: ServiceSpec | undefined): void {
  for (const parse of SERVICE_PARSERS) checkNew(parse, spec, stored);
}

/** The same for the labels that have a rule. Some are on its container or volumes, so every service is checked. */
export function checkLabelRules(spec: ServiceSpec, stored: ServiceSpec | undefined): void {
  for (const parse of [...RULE_PARSERS, checkVolumeLabels, checkStandbyLabels]) checkNew(parse, spec, stored);
}

/** The same for a secret or config. */
export function checkPayload(spec: PayloadSpec, stored: PayloadSpec | undefined): void {
  checkNew(versionsKept, spec, stored);
}

function checkNew<T>(parse: (spec: T | undefined) => unknown, spec: T, stored: T | undefined): void {
  const refusal = labelError(parse, spec);
  if (refusal !== undefined && refusal.message !== labelError(parse, stored)?.message) throw refusal;
}

/** Why labels of a service have no effect: a manager that does not know them accepted invalid ones. */
export function serviceProblem(spec: ServiceSpec | undefined): string | undefined {
  return SERVICE_PARSERS.map((parse) => labelError(parse, spec)?.message).find((problem) => problem !== undefined);
}

/** Why labels that have a rule have no effect. */
export function ruleProblems(spec: ServiceSpec | undefined): readonly string[] {
  return RULE_PARSERS.flatMap((parse) => labelError(parse, spec)?.message ?? []);
}
