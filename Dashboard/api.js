// The connection to the gateway, and the state of the cluster as it last reported it.

// Other programs use loopback ports too, so a tunnel's token must not outlive its tab.
const storage = location.protocol === 'https:' ? localStorage : sessionStorage;
/** The gateway sends a ping every second. A stream that is silent for this many milliseconds is reopened. */
const SILENCE_LIMIT = 6000;
const STALE_AFTER = 3000;

export const state = {
  session: null,
  /** Why the user has to log in; null while they are logged in. */
  loginProblem: null,
  /** When the last event arrived, in milliseconds since 1970. */
  updatedAt: 0,
  /** The error of each list that the node cannot provide. */
  failures: {},
  // The lists of /v1/watch. `nodes`, `apps` and `alerts` are null until they have arrived.
  nodes: null, apps: null, alerts: null,
  jobs: [], volumes: [], risks: [], health: [], images: [], proxy: [], admission: [],
};

export const isStale = () => Date.now() - state.updatedAt > STALE_AFTER;

/** Asks for the page to be drawn again. */
export const redraw = () => dispatchEvent(new Event('redraw'));

/** Builds a path, with each interpolated value escaped: path`/v1/apps/${name}`. */
export const path = (parts, ...values) => String.raw(parts, ...values.map(encodeURIComponent));

async function send(method, url, body, signal) {
  const headers = { Authorization: `Bearer ${storage.getItem('token')}` };
  const response = await fetch(url, { method, headers, signal, body: body && JSON.stringify(body) });
  if (response.ok) return response;
  const error = await response.json().catch(() => ({ message: `The node responded with status ${response.status}.` }));
  throw Object.assign(new Error(error.message), { status: response.status });
}

export const request = async (method, url, body) => (await send(method, url, body)).json();

/** Exchanges the code of a login link for a session. */
export async function logIn(code) {
  try {
    storage.setItem('token', (await request('POST', '/v1/login', { code })).token);
    state.loginProblem = null;
  } catch (error) {
    if (storage.getItem('token')) return;
    state.loginProblem = error.status === 401 ? 'This link has expired or was already used.' : error.message;
  }
}

export async function logOut() {
  const failure = 'You are logged out in this browser, but the node did not confirm that the session has ended.';
  forgetSession(await request('DELETE', '/v1/session').then(() => 'You have logged out.', () => failure));
}

function forgetSession(reason) {
  storage.removeItem('token');
  cache.clear();
  state.loginProblem = reason;
  redraw();
}

/** Passes each server-sent event to `handle`, until the stream ends. EventSource cannot send an Authorization header. */
export async function readEvents(url, signal, handle) {
  const silence = new AbortController();
  // The first response may have to wait for a node that is not answering.
  let timer = setTimeout(() => silence.abort(), 2 * SILENCE_LIMIT);
  try {
    const response = await send('GET', url, undefined, AbortSignal.any([signal, silence.signal]));
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = '';
    for (let chunk; !(chunk = await reader.read()).done;) {
      clearTimeout(timer);
      timer = setTimeout(() => silence.abort(), SILENCE_LIMIT);
      const events = (rest + chunk.value).split('\n\n');
      rest = events.pop();
      for (const event of events) {
        const [, name, json] = event.match(/^event: (\w+)\ndata: (.*)$/s);
        if (name === 'error') throw Object.assign(new Error(JSON.parse(json).message), { status: 200 });
        handle(name, JSON.parse(json));
      }
    }
  } finally {
    clearTimeout(timer);
  }
}

export const sleep = milliseconds => new Promise(resolve => setTimeout(resolve, milliseconds));

let watching;

/** Keeps `state` up to date while the tab is visible. Browsers allow only six connections to a server. */
export async function watch() {
  watching?.abort();
  const { signal } = (watching = new AbortController());
  if (!storage.getItem('token')) return forgetSession(state.loginProblem ?? '');
  let refusals = 0;
  while (!signal.aborted && !document.hidden && state.loginProblem == null) {
    try {
      await readEvents('/v1/watch', signal, applyEvent);
    } catch (error) {
      // A node that has just come back may not know the session yet.
      refusals = error.status === 401 ? refusals + 1 : 0;
      if (refusals > 3) return forgetSession('Your session has ended.');
    }
    await sleep(1000);
  }
}

function applyEvent(name, data) {
  state.updatedAt = Date.now();
  if (name === 'session') {
    state.session = data;
  } else if (name === 'failed') {
    state.failures[data.list] = data.message;
  } else if (name !== 'ping') {
    delete state.failures[name];
    state[name] = Array.from({ length: data.length }, (_, index) => data.changed[index] ?? state[name][index]);
    if (name === 'apps' || name === 'jobs') changes += 1;
  }
  redraw();
}

const cache = new Map();
/** Counts the changes of apps and jobs. */
let changes = 0;

/**
 * Returns `{value, error}` for a URL from the cache, and loads it again if it is older than `seconds`.
 * With `live`, it is also loaded again when any app has changed, and with `key`, when that value has.
 */
export function load(url, { seconds, live = false, key, read = () => request('GET', url) }) {
  if (!cache.has(url)) cache.set(url, { time: 0 });
  const entry = cache.get(url);
  const age = (Date.now() - entry.time) / 1000;
  const isOutdated = live ? entry.changes !== changes : entry.key !== key;
  if (!entry.isLoading && (age > seconds || (age > 1 && (entry.error || isOutdated)))) {
    Object.assign(entry, { isLoading: true, changes, key });
    read()
      .then(value => ({ value, error: null }), error => ({ error: error.message }))
      .then(result => {
        Object.assign(entry, result, { isLoading: false, time: Date.now() });
        redraw();
      });
  }
  return entry;
}

/** Whether the login has a role, and covers an app. This only hides buttons; the node checks every request. */
export function can(role, app) {
  const roles = ['view', 'deploy', 'admin'];
  const { apps } = state.session;
  const covers = !app || !apps.length || apps.some(pattern => RegExp(`^${pattern.replaceAll('*', '.*')}$`).test(app));
  return roles.indexOf(state.session.role) >= roles.indexOf(role) && covers;
}
