import { create, AnnotationsSchema, VolumeSchema, type Volume, noteRead, seenAt } from '../../api/index.js';
import { Code, invalid, refusal, SwarmError, newId } from '../../base/index.js';
import { by } from '../../store/index.js';
import { commit, required, written, type ControlContext, type Handlers } from './deps.js';
import { missing } from './errors.js';
import { choice, commonChecks, commonChoices, firstChoice, oneOf, passing } from './filters.js';
import { checkSecrets, checkUnchanged, validateVolumeSpec } from './validate-volume.js';

/** Handlers for volumes. They only record the request; the CSI manager creates and deletes the volume. */
export function volumeHandlers(
  control: ControlContext,
): Handlers<'getVolume' | 'listVolumes' | 'createVolume' | 'updateVolume' | 'removeVolume'> {
  return { ...readingHandlers(control), ...changingHandlers(control) };
}

function changingHandlers(control: ControlContext): Handlers<'createVolume' | 'updateVolume' | 'removeVolume'> {
  return {
    createVolume: async ({ spec }, call) => {
      validateVolumeSpec(spec);
      const volume = create(VolumeSchema, { id: newId(control.random), spec });
      const name = spec.annotations?.name ?? '';
      return await commit(control, call, (tx) => {
        checkSecrets(tx, spec.secrets);
        // Same code and text as SwarmKit, for volumes and networks alike.
        if (tx.find('volume', by.name(name)).length > 0) {
          throw new SwarmError(Code.UNKNOWN, 'name conflicts with an existing object', { details: { name } });
        }
        tx.create('volume', volume);
        return { volume: written(tx, 'volume', volume.id) };
      });
    },
    updateVolume: async ({ volumeId, volumeVersion, spec }, call) => {
      if (volumeId === '') throw invalid('VolumeID must not be empty');
      if (spec === undefined) throw invalid('Spec must not be empty');
      if (volumeVersion === undefined) throw invalid('VolumeVersion must not be empty');
      return await commit(control, call, (tx) => {
        const volume = required(tx, 'volume', volumeId);
        if (volume.spec === undefined) throw new SwarmError(Code.INTERNAL, `volume ${volumeId} has no spec`);
        checkUnchanged(volume.spec, spec);
        const annotations = volume.spec.annotations ?? create(AnnotationsSchema);
        const { availability } = spec;
        tx.update('volume', {
          ...volume,
          meta: seenAt(volume, volumeVersion),
          spec: {
            ...volume.spec,
            annotations: { ...annotations, labels: spec.annotations?.labels ?? {} },
            availability,
          },
        });
        return { volume: written(tx, 'volume', volumeId) };
      });
    },
    removeVolume: async ({ volumeId, force }, call) => {
      if (volumeId === '') throw missing('volume_id');
      await commit(control, call, (tx) => {
        const volume = required(tx, 'volume', volumeId);
        if (force) return tx.remove('volume', volumeId);
        if (volume.publishStatus.length > 0) throw refusal('volume is still in use');
        if (!volume.pendingDelete) tx.update('volume', { ...volume, pendingDelete: true });
      });
      return {};
    },
  };
}

function readingHandlers(control: ControlContext): Handlers<'getVolume' | 'listVolumes'> {
  return {
    getVolume: async ({ volumeId }) => {
      if (volumeId === '') throw missing('volume_id');
      return { volume: noteRead(control.store.view((tx) => required(tx, 'volume', volumeId))) };
    },
    listVolumes: async ({ filters }, { signal }) => {
      const finder = firstChoice([
        ...commonChoices(filters),
        choice(filters?.groups, by.group),
        choice(filters?.drivers, by.driver),
      ]);
      const candidates = control.store.view((tx) => tx.find('volume', finder));
      const volumes = await passing(control, signal, candidates, [
        ...commonChecks(filters, (volume: Volume) => volume.spec?.annotations),
        oneOf(filters?.groups, (volume: Volume) => volume.spec?.group),
        oneOf(filters?.drivers, (volume: Volume) => volume.spec?.driver?.name),
      ]);
      return { volumes: volumes.map(noteRead) };
    },
  };
}
