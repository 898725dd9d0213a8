// Single points of failure: what would stop or be lost if a node died.

import { state } from './api.js';
import { h } from './dom.js';
import { appLink, card, empty, lastBackup, pageHeader, sortedNodes, status, table } from './ui.js';

/** The worst first. Nothing here has failed yet, so nothing is red. */
const EFFECTS = {
  lost: { tone: 'warning', label: 'Data is lost' },
  down: { tone: 'warning', label: 'Stays down' },
  unreachable: { tone: 'warning', label: 'Is unreachable' },
  image: { tone: 'warning', label: 'Needs a new push' },
  stale: { tone: 'info', label: 'Recent writes are lost' },
  interrupted: { tone: 'info', label: 'Is interrupted' },
};

export function risksPage() {
  // Other images can be pulled from their registry again.
  const images = state.images
    .filter(image => image.name.startsWith('pushed.stellar/') && image.nodes.length === 1 && image.apps.length)
    .map(image => ({ node: image.nodes[0], subject: image.name, effect: 'image', detail: 'It was pushed, and no other node has it.' }));
  const order = Object.keys(EFFECTS);
  const risks = [...state.risks, ...images].sort((a, b) => order.indexOf(a.effect) - order.indexOf(b.effect));
  const cards = sortedNodes().filter(node => !['dead', 'left'].includes(node.status)).map(node => {
    const rows = risks.filter(risk => risk.node === node.name).map(risk =>
      [h('b', risk.effect === 'image' ? risk.subject : appLink(risk.subject)), status(EFFECTS[risk.effect]), h('span.muted', risk.detail)]);
    return h('div.risks', card(`If ${node.name} dies`, null, rows.length
      ? table(['Name', 'Effect', '~Why'], rows)
      : empty('No running service or data depends on this node alone.')));
  });
  const volumes = state.volumes.filter(volume => !['copy', 'diverged', 'new'].includes(volume.role)).map(volume =>
    [h('b', appLink(volume.name)), status(EFFECTS[volume.last_backup ? 'stale' : 'lost']), lastBackup(volume)]);
  const hasBackups = state.volumes.some(volume => volume.last_backup);
  const backups = risks.filter(risk => !risk.node).map(risk => h('div.risks',
    card('If all nodes die', null, empty(risk.detail), hasBackups && table(['Volume', 'Effect', 'Last backup'], volumes))));
  return [pageHeader('Risks', 'What would stop or be lost if a node died.'), backups, cards];
}
