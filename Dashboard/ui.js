// Formatting, and the parts that several pages use.

import { can, path, request, state } from './api.js';
import { h, patch } from './dom.js';

export const count = (number, noun) => `${number} ${noun}${number === 1 ? '' : 's'}`;
export const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1);
export const number = value => value.toLocaleString('en', { maximumSignificantDigits: 3 });

export function bytes(value) {
  const power = Math.min(4, Math.max(0, Math.floor(Math.log2(value) / 10)));
  return `${number(value / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

export function duration(seconds) {
  const [size, unit] = [[86400, 'd'], [3600, 'h'], [60, 'min']].find(([size]) => seconds >= size) ?? [1, 's'];
  return `${Math.max(0, Math.floor(seconds / size))} ${unit}`;
}

export const secondsSince = time => (Date.now() - new Date(time)) / 1000;

export const ago = time =>
  h('time', { datetime: time, title: new Date(time).toLocaleString() }, `${duration(secondsSince(time))} ago`);

/** A status with a marker. `tone` is ok, info, warning, critical, idle or unknown; each has its own shape or colour. */
export const status = ({ tone, label }) => h('span.status', { class: tone }, h('span.dot'), label);

export const empty = (...text) => h('p.empty', text);

export const card = (title, tools, ...content) =>
  h('section.card', h('header', h('h2', title), h('div.tools', tools)), content);

export const pageHeader = (title, subtitle, ...tools) =>
  h('div.page-header', h('div', h('h1', { tabindex: -1 }, title), h('p.muted', subtitle)), h('div.tools', tools));

/** A table of rows of cells. A column whose title starts with `~` is hidden on phones; an empty title is for buttons. */
export function table(columns, rows) {
  const kind = title => (title.startsWith('~') ? 'wide' : title ? null : 'buttons');
  const titles = columns.map(title =>
    h('th', { scope: 'col', class: kind(title) }, title.replace('~', '') || h('span.hidden', 'Actions')));
  const body = rows.map(cells => h('tr', columns.map((title, index) => h('td', { class: kind(title) }, cells[index]))));
  return h('table', h('thead', h('tr', titles)), h('tbody', body));
}

export function meter(label, used, total) {
  if (!total) return h('span.muted', '–');
  const percent = Math.round((100 * used) / total);
  return h('div.meter',
    h('div.bar', h('div', { class: percent >= 90 && 'warning', style: `width: ${percent}%` })),
    h('span.muted', h('span.hidden', `${label}: `), `${percent}% of ${bytes(total)}`));
}

export const appLink = name => h('a', { href: path`#/apps/${name.split('.')[0]}` }, name);
export const logsLink = (name, text = 'Logs') =>
  h('a.button', { href: path`#/logs/${name}`, 'aria-label': `${text} of ${name}` }, text);

// MARK: Nodes, apps and replicas

export function nodeStatus(node) {
  // A node that has lost the majority is probably the one that is cut off.
  const isCutOff = state.alerts.some(alert => alert.kind === 'partition');
  if (node.status === 'left') return { tone: 'idle', label: 'Stopped' };
  if (node.status === 'dead' && !isCutOff) return { tone: 'critical', label: 'Down' };
  if (node.status !== 'alive' || healthOf(node)?.node.status === 'unreachable') return { tone: 'unknown', label: 'Unknown' };
  return node.scheduling ? { tone: 'info', label: capitalize(node.scheduling) } : { tone: 'ok', label: 'Up' };
}

export const healthOf = node => state.health.find(item => item.node.name === node.name);
export const sortedNodes = () => state.nodes.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
export const serviceOf = replica => replica.name.split('.').slice(0, 2).join('.');

/** An app's replicas, without its jobs. */
export const replicasOf = app => app.replicas.filter(replica => replica.kind !== 'job');

export function replicaStatus({ status: { state: phase, health } }) {
  if (phase === 'unknown') return { tone: 'unknown', label: 'Unknown' };
  if (phase === 'failed' || phase === 'restarting') return { tone: 'critical', label: capitalize(phase) };
  if (['completed', 'scheduled', 'idle'].includes(phase)) return { tone: 'idle', label: capitalize(phase) };
  if (phase !== 'running') return { tone: 'info', label: capitalize(phase) };
  if (health === 'unhealthy') return { tone: 'critical', label: 'Unhealthy' };
  return health === 'starting' ? { tone: 'info', label: 'Starting' } : { tone: 'ok', label: health ? 'Healthy' : 'Running' };
}

/** What an app that is updating is doing. */
export function updateLabel(app) {
  if (app.waiting_for_node) return 'Waiting for a node';
  return { rolled_back: 'Rolling back', stopped: 'Stopping the deploy' }[app.failure?.outcome] ?? 'Deploying';
}

export function appStatus(app) {
  const alert = state.alerts.find(alert => alert.app === app.name);
  if (!app.replicas.length) return { tone: 'idle', label: 'Stopped' };
  if (app.state === 'updating') return { tone: app.failure || app.waiting_for_node ? 'warning' : 'info', label: updateLabel(app) };
  if (app.replicas.every(replica => replica.status.state === 'unknown')) return { tone: 'unknown', label: 'Unknown' };
  if (alert) return { tone: alert.severity, label: { critical: 'Failing', warning: 'Needs attention', info: 'Starting' }[alert.severity] };
  const isComplete = replicasOf(app).every(replica => ['ok', 'idle'].includes(replicaStatus(replica).tone));
  return { tone: app.status === 'running' ? 'ok' : isComplete && !app.recent_errors ? 'idle' : 'warning', label: capitalize(app.status ?? '') };
}

/** The age and size of a volume's last backup. */
export const lastBackup = ({ last_backup: backup }) =>
  (backup ? h('span', ago(backup.time), `, ${bytes(backup.size ?? 0)}${backup.dump ? ' dump' : ''}`) : '–');

/** One square for each replica. */
export function squares(replicas) {
  const ready = replicas.filter(replica => replicaStatus(replica).tone === 'ok').length;
  const marks = replicas.slice(0, 24).map(replica =>
    h('span', { class: replicaStatus(replica).tone, title: `${replica.name}: ${replicaStatus(replica).label}` }));
  return h('span.squares', h('span.marks', marks), h('span.muted', `${ready}/${replicas.length}`));
}

/** Links to the URLs that the proxy serves for an app. */
export function urls(app) {
  const all = new Set(app.replicas.flatMap(replica => replica.endpoints).map(endpoint => endpoint.url));
  return [...all].filter(text => /^https?:/.test(text) && URL.canParse(text)).map(text => {
    const url = new URL(text);
    url.port = state.proxy[0]?.[url.protocol === 'https:' ? 'https_port' : 'http_port'] ?? '';
    const label = url.host + url.pathname.replace(/\/$/, '');
    return text.includes('*') ? h('span', decodeURI(label)) : h('a', { href: url.href, target: '_blank', rel: 'noopener' }, label);
  });
}

/** After a failed deploy, the failed replica is gone, and its log is no longer part of the app's. */
function logOf({ kind, subject }) {
  const app = ['deploy_failed', 'deploy_stopped'].includes(kind) && state.apps.find(app => app.name === subject);
  const reason = app ? app.failure?.reason : null;
  return reason?.match(RegExp(`\\b${subject}\\.[\\w-]+(\\.\\d+)?`))?.[0] ?? subject;
}

/** A problem, with a link to the place that explains it. */
export function alertRow(alert) {
  const hasLog = ['replicas_missing', 'crash_loop', 'job_failed', 'deploy_failed', 'deploy_stopped'].includes(alert.kind);
  const isAboutNodes = ['node_down', 'partition', 'disk_full', 'node'].includes(alert.kind);
  const details = state.apps.some(app => app.name === alert.app) ? path`#/apps/${alert.app}` : isAboutNodes && '#/nodes';
  return h('li.alert', { class: alert.severity },
    h('span.dot'), h('span.hidden', `${alert.severity}: `), h('span.grow', alert.summary),
    h('span.tools',
      hasLog && logsLink(logOf(alert)),
      details && details !== location.hash ? h('a.button', { href: details }, 'Details') : !hasLog && h('code', alert.hint.replaceAll('`', ''))));
}

// MARK: Actions

/**
 * A button that asks for confirmation, and then sends a POST request.
 * `input` describes a field of the request that the user fills in: `{label, name, ...attributes}`.
 */
export function action({ label, title, text, url, body = {}, input, done }) {
  const dialog = document.getElementById('dialog');
  async function submit(event) {
    event.preventDefault();
    dialog.close();
    const values = { ...body, ...Object.fromEntries(new FormData(event.target)) };
    if (input?.type === 'number') values[input.name] = Number(values[input.name]);
    const toast = showToast('info', `${title}: in progress…`);
    try {
      await request('POST', url, values);
      setTimeout(showToast('ok', done), 5000);
    } catch (error) {
      const reason = error.status ? error.message : 'the connection was lost. The command may still be running.';
      showToast('critical', `${title}: ${reason}`);
    }
    toast();
  }
  function open() {
    dialog.replaceChildren();
    patch(dialog, h('form', { onsubmit: submit },
      h('h2', { id: 'dialog-title' }, `${title}?`),
      h('p.muted', text),
      input && h('label.field', input.label, h('input', { ...input, label: null, required: true })),
      h('div.tools',
        h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel'),
        h('button.primary', label))));
    dialog.showModal();
  }
  return h('button', { onclick: open, 'aria-label': title }, label);
}

/** A button that returns an app to one of the versions in its history. */
export const rollBack = (app, version, label = 'Roll back') => can('deploy', app) && action({
  label,
  title: `Roll back ${app} to v${version.version}`,
  text: 'This deploys the settings and images of that version. Data in volumes does not change.',
  url: path`/v1/apps/${app}/rollback`,
  body: { version: version.id },
  done: `Rolled back ${app} to v${version.version}.`,
});

/** Shows a message, and returns a function that removes it. */
function showToast(tone, text) {
  const toast = document.getElementById('toasts').appendChild(document.createElement('div'));
  const remove = () => toast.remove();
  patch(toast, h('span.dot', { class: tone }), h('span.grow', text), h('button', { onclick: remove }, 'Dismiss'));
  return remove;
}
