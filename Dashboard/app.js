// The page of one app.

import { can, load, path, redraw, state } from './api.js';
import { chart } from './chart.js';
import { h } from './dom.js';
import {
  action, ago, alertRow, appStatus, bytes, capitalize, card, count, duration, empty, lastBackup, logsLink, number, pageHeader,
  replicaStatus, replicasOf, rollBack, secondsSince, serviceOf, squares, status, table, updateLabel, urls,
} from './ui.js';

const CHARTS = [
  { title: 'CPU', series: [{ key: 'cpu' }], format: cores => `${number(100 * cores)}%`, minimum: 0.01 },
  { title: 'Memory', series: [{ key: 'memory' }], format: bytes, minimum: 1024 ** 2, base: 1024 },
  {
    title: 'Requests',
    series: [{ key: 'requests', label: 'all' }, { key: 'errors', label: '5xx', tone: 'warning' }],
    format: rate => `${number(rate)}/s`,
    minimum: 1,
  },
  {
    title: 'Latency',
    series: [{ key: 'latency_p50_seconds', label: 'p50' }, { key: 'latency_p95_seconds', label: 'p95', tone: 'second' }],
    format: seconds => (seconds < 1 ? `${number(1000 * seconds)} ms` : `${number(seconds)} s`),
    minimum: 0.001,
  },
];

/** A diff with more settings starts closed, so that the previous version stays in view. */
const SHORT_DIFF = 5;

let range = 'hour';

export function appPage(name) {
  const app = state.apps.find(app => app.name === name);
  if (!app) return pageHeader('App not found', `The cluster has no app named ${name}.`);
  const canRead = can('view', name);
  const versions = (canRead && load(path`/v1/apps/${name}/history`, { seconds: 30, live: true }).value?.items) || [];
  const alerts = state.alerts.filter(alert => alert.app === name && alert.severity !== 'info');
  return [
    pageHeader([name, status(appStatus(app))], h('span.urls', urls(app)), canRead && logsLink(name), replicasOf(app).length > 0 && restart(name)),
    alerts.length > 0 && h('div.card', h('ul.rows', alerts.map(alertRow))),
    app.state === 'updating' && rollout(app),
    h('div.app',
      services(app),
      canRead && h('div.side', history(name, versions), explanation(name)),
      h('div.stack', canRead && charts(name, versions), jobs(name), volumes(name))),
  ];
}

const canChange = name => can('deploy', name.split('.')[0]);

const restart = name => canChange(name) && action({
  label: 'Restart',
  title: `Restart ${name}`,
  text: 'The containers are stopped and started again, with the same settings and data.',
  url: path`/v1/apps/${name}/restart`,
  done: `Restarted ${name}.`,
});

const scale = (service, replicas) => canChange(service) && action({
  label: 'Scale',
  title: `Scale ${service}`,
  text: `It has ${count(replicas, 'replica')} now. Scaling down removes the highest-numbered replicas.`,
  url: path`/v1/apps/${service}/scale`,
  input: { label: 'Replicas', name: 'replicas', type: 'number', min: 0, value: replicas },
  done: `Scaled ${service}.`,
});

function rollout(app) {
  const old = replicasOf(app).filter(replica => replica.status.outdated);
  const changing = new Set(old.map(serviceOf));
  const done = replicasOf(app).filter(replica =>
    changing.has(serviceOf(replica)) && !replica.status.outdated && replicaStatus(replica).tone === 'ok').length;
  const progress = old.length ? `${count(old.length, 'replica')} left to update` : 'Waiting for the new replicas';
  return h('section.card',
    h('header', h('h2', updateLabel(app)), h('span.muted', progress)),
    h('div.body',
      h('div.bar', h('div', { style: `width: ${old.length ? (100 * done) / (done + old.length) : 100}%` })),
      app.failure && h('p.muted', app.failure.reason)));
}

function charts(name, versions) {
  const { value, error } = load(path`/v1/apps/${name}/metrics?range=${range}`, { seconds: 5 });
  const marks = versions.map(version => ({ time: new Date(version.created_at) / 1000, label: `v${version.version}` }))
    .filter(mark => mark.time > Date.now() / 1000 - (range === 'day' ? 86400 : 3600));
  const choice = (id, label) => h('button', { 'aria-pressed': String(range === id), onclick() { range = id; redraw(); } }, label);
  return card('Metrics',
    [
      value?.missing_nodes.length > 0 && h('span.muted', `No data from ${value.missing_nodes.map(node => node.name).join(', ')}`),
      h('div.segments', choice('hour', '1 hour'), choice('day', '24 hours')),
    ],
    value?.points.length
      ? h('div.charts', CHARTS.map(settings => chart(settings, value, marks)))
      : empty(error ?? 'No samples yet. Each node takes one every 15 seconds.'));
}

function services(app) {
  const groups = Map.groupBy(replicasOf(app), serviceOf);
  // Services without replicas are only in the app's definition.
  const { value } = load(path`/v1/apps/${app.name}`, { seconds: 60, live: true });
  const stopped = (value?.definition?.services ?? [])
    .filter(({ name, replicas, job }) => replicas === 0 && !job && !groups.has(`${app.name}.${name}`))
    .map(({ name, image }) =>
      [serviceName(name, image), null, status({ tone: 'idle', label: 'Stopped' }), null, scale(`${app.name}.${name}`, 0)]);
  const rows = [...[...groups].flatMap(([service, replicas]) => serviceRows(service, replicas)), ...stopped];
  return rows.length > 0 && h('div.services', card('Services', null, table(['Service', 'Node', 'Status', '~Uptime', ''], rows)));
}

const imageNote = image =>
  h('div.note.clip', { title: image }, image.replace(/^([^/]*pushed\.stellar|docker\.io(\/library)?)\/|@sha256:.*/g, ''));

const serviceName = (name, image) => [h('b', name), imageNote(image)];

/** A row for the service. If it has several replicas, a row for each follows, with its image if that is another one. */
function serviceRows(service, replicas) {
  const [app, name] = service.split('.');
  const logs = target => can('view', app) && logsLink(target);
  const { image } = replicas.find(replica => !replica.status.outdated) ?? replicas[0];
  const tools = h('span.tools', scale(service, replicas.length), restart(service), logs(service));
  if (replicas.length === 1) return [[serviceName(name, image), ...replicaCells(replicas[0]), tools]];
  const label = replica => [h('span.replica', replica.name.slice(app.length + 1)), replica.image !== image && imageNote(replica.image)];
  return [
    [serviceName(name, image), null, squares(replicas), null, tools],
    ...replicas.map(replica => [label(replica), ...replicaCells(replica), logs(replica.name)]),
  ];
}

/** The node, status and uptime of a replica. */
function replicaCells(replica) {
  const { reason, health_reason: healthReason, restarts, started_at: startedAt, outdated, state: phase } = replica.status;
  const shown = replicaStatus(replica);
  const notes = [outdated && 'old version', restarts > 0 && count(restarts, 'restart'), shown.tone !== 'ok' && (healthReason ?? reason)];
  return [
    replica.node,
    [status(shown), h('div.note', notes.filter(Boolean).join(' · '))],
    phase === 'running' && startedAt ? duration(secondsSince(startedAt)) : '–',
  ];
}

function jobs(app) {
  const rows = state.jobs.filter(job => job.name.startsWith(`${app}.`)).map(job => {
    const [run] = job.runs;
    const isCurrent = state.alerts.some(alert => alert.kind === 'job_failed' && alert.subject === job.name);
    const tone = { running: 'info', succeeded: 'ok', failed: isCurrent ? 'critical' : 'idle' }[run?.state];
    const wait = job.next_run && -secondsSince(job.next_run);
    return [
      h('b', job.name.split('.')[1]),
      job.schedule ? h('code', job.schedule) : job.trigger,
      run ? [status({ tone, label: capitalize(run.state) }), h('div.note', ago(run.started_at), run.reason && ` · ${run.reason}`)] : 'Never',
      !job.next_run ? '–' : wait > 0 ? `in ${duration(wait)}` : 'due',
      h('span.tools',
        run && h('a.button', { href: path`#/logs/${job.name}/${run.run}`, 'aria-label': `Logs of ${job.name}` }, 'Logs'),
        job.node && canChange(app) && action({
          label: 'Run',
          title: `Run ${job.name}`,
          text: `The job starts now, on ${job.node}.`,
          url: path`/v1/jobs/${job.name}/run`,
          done: `Started ${job.name}.`,
        })),
    ];
  });
  return rows.length > 0 && card('Jobs', null, table(['Job', '~Trigger', 'Last run', '~Next run', ''], rows));
}

function volumes(app) {
  const tones = { primary: 'ok', copy: 'idle', new: 'info', diverged: 'warning', unreachable: 'unknown' };
  const rows = state.volumes.filter(volume => volume.name.startsWith(`${app}.`)).map(volume => [
    h('b', volume.name),
    volume.node,
    status({ tone: tones[volume.role] ?? 'critical', label: capitalize(volume.role) }),
    volume.updated_at ? ago(volume.updated_at) : '–',
    lastBackup(volume),
  ]);
  return rows.length > 0 && card('Volumes', null, table(['Volume', 'Node', 'Role', '~Copied', '~Last backup'], rows));
}

function history(app, versions) {
  const current = versions.find(version => version.current);
  const rows = versions.map(version => h('li.version',
    h('div.line',
      h('b', `v${version.version}`),
      version.commit && h('code', { title: `Git commit ${version.commit}` }, version.commit.replace(/^(\w{7})\w*/, '$1')),
      version.current && h('span.tag.current', 'current'),
      version.failure && h('span.tag', 'failed'),
      version.image_missing && h('span.tag', 'image missing'),
      version.lost && h('span.tag', 'lost'),
      h('span.grow.muted', `${version.command} · `, ago(version.created_at)),
      version.id !== current?.id && !version.failure && !version.image_missing && rollBack(app, version)),
    version.subject && h('div.note', version.author ? `${version.subject} (${version.author})` : version.subject),
    version.failure && h('div.note', version.failure),
    version.changes.map(change => h('div.note', change)),
    version.diff && h('details', { open: version === versions[0] && isShort(version.diff) },
      h('summary', count(version.diff.length, 'changed setting')), diff(version.diff))));
  const list = h('ul.rows', { tabindex: 0, 'aria-label': 'Versions' }, rows);
  return card('History', null, rows.length ? list : empty('No versions yet.'));
}

// Digests mean nothing to a reader, so they stay folded.
const isShort = changes => changes.length <= SHORT_DIFF && !changes.some(change => /@sha256:/.test(change.new_value));

const diff = changes => h('div.diff', changes.map(change => {
  const field = [...change.name.split('.').slice(1), change.field].join('.');
  const shown = value => (/^resources\.\w*memory\w*$/.test(change.field) && /^\d+$/.test(value) ? bytes(value) : value);
  return [
    change.old_value && h('del', `− ${field}: ${shown(change.old_value)}`),
    change.new_value && h('ins', `+ ${field}: ${shown(change.new_value)}`),
  ];
}));

/** The output of `sctl why --verbose`. It is long, so it starts closed. */
function explanation(name) {
  const { value, error } = load(path`/v1/apps/${name}/why`, { seconds: 10, live: true });
  const lines = (value?.lines ?? [error ?? '']).map(line =>
    h(line.startsWith(' ') ? 'pre' : 'p', line.replace(/(sha256:\w{12})\w+/g, '$1')));
  return h('details.card.why', h('summary', 'Why is it in this state?'), lines);
}
