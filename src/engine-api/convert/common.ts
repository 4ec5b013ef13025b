import {
  create,
  AnnotationsSchema,
  DriverSchema,
  PlatformSchema,
  type Annotations,
  type Meta,
  type Version,
} from '../../api/index.js';
import type { JsonObject } from '../http/index.js';
import { message, text, textMap, timeText } from './codec.js';

/** The fields that every object of the API starts with. */
export function objectHeader(id: string, meta: Meta | undefined): Record<string, unknown> {
  return {
    ID: id,
    Version: versionToJson(meta?.version),
    CreatedAt: timeText(meta?.createdAt),
    UpdatedAt: timeText(meta?.updatedAt),
  };
}

export function versionToJson(version: Version | undefined): { readonly Index?: bigint } {
  return version === undefined || version.index === 0n ? {} : { Index: version.index };
}

/** Name and labels, which are plain fields of a spec in JSON. Labels are never null. */
export const annotations = {
  fromJson: (json: JsonObject): Annotations =>
    create(AnnotationsSchema, { name: json.string('Name'), labels: json.stringMap('Labels') }),
  toJson: (value: Annotations | undefined) => ({ Name: value?.name ?? '', Labels: value?.labels ?? {} }),
};

export const driver = message(DriverSchema, (field) => [
  field('Name', 'name', text),
  field('Options', 'options', textMap),
]);

export const platform = message(PlatformSchema, (field) => [
  field('Architecture', 'architecture', text),
  field('OS', 'os', text),
]);
