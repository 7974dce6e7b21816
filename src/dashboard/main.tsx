import { authorText } from '../protocol/authors.js';
import { type JSX, render } from 'preact';
import 'uplot/dist/uPlot.min.css';
import { grantText } from '../util/grants.js';
import { Charts, Figures } from './charts.js';
import { DataBrowser } from './data/dataBrowser.js';
import { LeasesPage } from './data/leasesPage.js';
import { place, type Place, page } from './data/place.js';
import { guardAgainstDoubleClicks } from './doubleClicks.js';
import { FaultButtons, Faults } from './faults.js';
import { clockTime } from './format.js';
import { duration } from '../util/format.js';
import { HistoryPage } from './history/historyPage.js';
import { isLimited, loadPermissions, permissions } from './permissions.js';
import { Ring } from './ring.js';
import { ServerTable, HealthBanner } from './serverTable.js';
import { follow, sample, stream } from './store.js';
import './style.css';
import './data/style.css';
import './history/style.css';

/** A limited token has no page for the cluster, and begins with the files or keys that its first permission names. */
function shownPlace(): Place | null {
  const of = isLimited.value && page.value === null ? permissions.value?.grants?.[0]?.of : undefined;
  return place.value ?? (of === undefined ? null : { of, view: 'folder', path: '' });
}

function App(): JSX.Element {
  const shown = shownPlace();
  const { id, filter = '' } = page.value ?? {};
  const showsCluster = shown === null && id === undefined && sample.value !== null;
  return (
    <>
      <header>
        <a class="brand" href="/">
          <img src="icon.svg" alt="" width="24" height="24" />
          SurfStore
        </a>
        <Tabs />
        <Identity />
        {!isLimited.value && <Connection />}
      </header>
      <main>
        {showsCluster && <FaultButtons />}
        {isLimited.value ? <Limits /> : <HealthBanner mayShrink={shown !== null || id !== undefined} />}
        {shown !== null && <DataBrowser place={shown} />}
        {id === 'history' && <HistoryPage key={filter} initialFilter={filter} />}
        {id === 'leases' && <LeasesPage key={filter} initialFilter={filter} />}
        {showsCluster && (
          <>
            <div class="top">
              <Ring />
              <div class="beside">
                <Figures />
                <Elections />
                <Faults />
              </div>
            </div>
            <ServerTable />
            <Charts />
          </>
        )}
      </main>
      <footer>
        <Costs />
      </footer>
    </>
  );
}

const tabs = {
  cluster: 'Cluster',
  files: 'Files',
  keys: 'Keys',
  history: 'History',
  leases: 'Leases and locks',
} as const;

function Tabs(): JSX.Element {
  const current = page.value?.id ?? shownPlace()?.of ?? 'cluster';
  const offered = Object.entries(tabs).filter(
    ([id]) =>
      !isLimited.value ||
      id === 'history' ||
      permissions.value?.grants?.some(({ of }) => of === (id === 'leases' ? 'keys' : id)),
  );
  return (
    <nav class="tabs" aria-label="Sections">
      {offered.map(([id, title]) => (
        <a key={id} href={`#${id}`} aria-current={id === current ? 'page' : undefined}>
          {title}
        </a>
      ))}
    </nav>
  );
}

/** Tells the pages of two clusters apart, and shows in whose name a change would be made. */
function Identity(): JSX.Element | null {
  if (permissions.value === undefined) return null;
  const { cluster = `at ${location.host}`, author } = permissions.value;
  return (
    <bdi class="identity muted">{`cluster ${cluster}, ${author === undefined ? 'no token' : authorText(author)}`}</bdi>
  );
}

function Limits(): JSX.Element {
  const grants = permissions.value?.grants ?? [];
  return <h1 class="muted limits">{`Your access is limited to ${grants.map(grantText).join(', ')}`}</h1>;
}

/** Shows which server this page is connected to, and whether the connection is alive. */
function Connection(): JSX.Element {
  const { kind } = stream.value;
  const told = sample.value;
  const words = { connecting: 'connecting', open: 'live', resting: 'paused', lost: 'lost' } as const;
  return (
    <span class="connection">
      {told === null ? '' : `server ${told.self}, ${clockTime(told.atMs)} `}
      <span class={`dot ${kind}`} />
      {words[kind]}
    </span>
  );
}

/** Shows the load that the dashboard itself puts on the cluster. */
function Costs(): JSX.Element | null {
  const told = sample.value;
  if (told === null) return null;
  const viewers = told.viewers === 1 ? '1 browser is' : `${told.viewers} browsers are`;
  return (
    <p>
      {`${viewers} connected to server ${told.self}, which polls its peers ${told.asksPerSecond.toFixed(1)} times a second in total.`}{' '}
      <a href="/metrics">Metrics</a>, <a href="/admin/status">status as JSON</a>,{' '}
      <a href="/">all pages of this server</a>.
    </p>
  );
}

const root = document.getElementById('app');
if (root === null) throw new Error('the page has no element for the dashboard');
const { username, password } = new URL(document.baseURI);
if (username === '' && password === '') {
  void loadPermissions().then(() => {
    if (!isLimited.value) follow();
  });
  render(<App />, root);
  guardAgainstDoubleClicks();
} else {
  // Remove the token from the page's address, or every relative link would repeat it. The browser remembers the token
  // and keeps sending it.
  location.replace(location.origin + location.pathname + location.search + location.hash);
}

/** The number of elections that are shown before the list is expanded. */
const SHOWN = 8;

/** The elections of this cluster that servers remember, the newest first. */
function Elections(): JSX.Element {
  const elections = sample.value?.elections ?? [];
  return (
    <section class="card elections" aria-labelledby="elections-title">
      <h2 id="elections-title">Elections</h2>
      {elections.length === 0 ? (
        <p class="muted">None since these servers started.</p>
      ) : (
        <div class="scroll" tabIndex={0} role="group" aria-label="The newest first">
          <table>
            <thead>
              <tr>
                <th scope="col">Term</th>
                <th scope="col">Won by</th>
                <th scope="col">At</th>
                <th scope="col">Without a leader</th>
                <th scope="col">Reason</th>
              </tr>
            </thead>
            <tbody>
              {elections.map(({ term, leader, previous, atMs, leaderlessMs, reason }) => (
                <tr key={term}>
                  <td>{term}</td>
                  <td>server {leader}</td>
                  <td>{clockTime(atMs)}</td>
                  <td>{leaderlessMs === null ? gapUnseen(previous) : duration(leaderlessMs)}</td>
                  <td>{reason}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {elections.length > SHOWN && <p class="muted">{`${elections.length} in all`}</p>}
    </section>
  );
}

/** A server that was down itself does not know when the previous leader was lost. */
function gapUnseen(previous: number | null): string {
  return previous === null ? 'from the start' : 'not known';
}
