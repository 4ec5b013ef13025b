import { containerOfSpec, RestoredVolume_Refill, stackOf } from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { folderOfVolume } from '../../folders/model/folder-names.js';
import { indexOfPacked, partsOf } from '../../data/model/sent-files.js';

const { NOTHING, SENT_FILES, SETTING } = RestoredVolume_Refill;

/** A larger file is more likely data, and unpacking it would hold the leader up. */
const SETTING_BYTES_MAX = 2 ** 20;

/** What the first task puts into a new volume of this name, from the files that a deployment has sent. */
export function refillOf(tx: ReadTransaction, volume: string): RestoredVolume_Refill {
  for (const { spec } of tx.find('service', by.mountSource(volume))) {
    const container = containerOfSpec(spec?.task);
    if (container === undefined) continue;
    const [data, settings] = [partsOf(container, volume, 'once'), partsOf(container, volume, 'always')];
    if (data.length + settings.length === 0) continue;
    const isFile = folderOfVolume(stackOf(spec) ?? '', volume)?.kind === 'file';
    if (!isFile || settings.length !== 1) return SENT_FILES;
    const archive = tx.get('secret', settings[0]?.secretId ?? '')?.spec?.data;
    const [file] = (archive && indexOfPacked(archive, SETTING_BYTES_MAX)) ?? [];
    if (!file) return SENT_FILES;
    // An empty file, such as acme.json, is a placeholder for what its service writes.
    if (file.size === 0) return NOTHING;
    // So may be one that git does not track, such as db.json.
    return file.isTracked === false && file.isForced !== true ? SENT_FILES : SETTING;
  }
  return NOTHING;
}
