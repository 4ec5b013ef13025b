import type { ExamineResponse } from '../../../api/index.js';
import { argv, remedy } from '../../../base/index.js';
import { type Diagnosis, named } from './diagnosis.js';

/** Finds what is wrong with the cluster's nodes, as far as the manager that was asked knows. */
export function diagnoseNodes({ self }: ExamineResponse): readonly Diagnosis[] {
  const nodes = self?.nodes;
  if (self === undefined || nodes === undefined) return [];
  const findings: Diagnosis[] = [];
  if (nodes.notReady > 0) {
    findings.push({
      severity: 'warning',
      code: 'nodes-not-ready',
      subject: '',
      what: `${nodes.notReady} of ${nodes.total} nodes ${nodes.notReady === 1 ? 'is' : 'are'} not ready: ${named(nodes.notReadyNames, nodes.notReady)}`,
      why: 'nothing is scheduled there, and what ran there is replaced elsewhere',
      ...remedy(
        argv`swarmctl node ls`,
        'on the node: check that its daemon runs, has disk space, and reaches its engine and a manager',
        'for one that is gone:',
        argv`swarmctl node rm --force NODE`,
      ),
    });
  }
  if (nodes.awaitingCertificate > 0) {
    findings.push({
      severity: 'warning',
      code: 'certificates-not-signed',
      subject: '',
      what: `${nodes.awaitingCertificate} of ${nodes.total} nodes wait for a certificate: ${named(nodes.awaitingCertificateNames, nodes.awaitingCertificate)}`,
      why: 'no new node can join meanwhile, and one whose certificate expires is locked out',
      ...remedy(
        'ask again in ten seconds:',
        argv`swarmctl cluster doctor`,
        'if they still wait, check that the external CA runs and is reachable; it is named by',
        argv`swarmctl cluster inspect`,
        'and look for "sign" in the log of the leader',
      ),
    });
  }
  if (!self.rootRotation) return findings;
  if (nodes.awaitingRotation === 0) {
    findings.push({
      severity: 'note',
      code: 'root-rotation',
      subject: '',
      what: 'a root rotation is about to complete',
      why: 'every node has a certificate of the new root',
      ...remedy('none'),
    });
  } else {
    findings.push({
      severity: 'warning',
      code: 'root-rotation-waits',
      subject: '',
      what: `a root rotation waits for ${nodes.awaitingRotation} of ${nodes.total} nodes: ${named(nodes.awaitingRotationNames, nodes.awaitingRotation)}`,
      why: 'both roots are trusted until every node has a certificate of the new one',
      ...remedy('start these nodes', 'for one that is gone:', argv`swarmctl node rm --force NODE`),
    });
  }
  return findings;
}
