import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Locator, Page } from 'playwright-core';
import { closeBrowser, openProfile, requireBrowser } from '../support/browser.js';
import { Cluster, LONG_TIMEOUT_MS, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { keyOf } from '../../src/protocol/blocks.js';
import type { NamedRecord, NameSpace, Records, Step } from '../../src/protocol/records.js';
import { axeProblems } from '../lab/playground/raftPage.js';

const WRITER = 'writer-0123456789abcdef0123456789';
const READER = 'reader-0123456789abcdef0123456789';
const LIMITED = 'limited-0123456789abcdef0123456789';
const PEER = 'peer-0123456789abcdef0123456789';
const TOKENS = `peer ${PEER} servers\nwrite ${WRITER} editor\nread ${READER} viewer\nwrite:keys=app-a/,read:keys=shared/,write:files=app-a/ ${LIMITED} app-a\n`;

describe('the data browser of the dashboard', function () {
  this.timeout(2 * LONG_TIMEOUT_MS);

  let origin: string;
  let page: Page;
  const errors: string[] = [];

  // A single server cannot lose its leadership when the machine stalls.
  before(async function () {
    requireBrowser(this);
    const cluster = await Cluster.start(1, {
      flags: ['--tokens', temporaryFile('tokens', TOKENS)],
    });
    await cluster.leader(LONG_TIMEOUT_MS);
    origin = `http://localhost:${cluster.port(0)}`;
    page = await openAs(WRITER);
  });
  after(async () => {
    await closeBrowser();
    await stopEverything();
  });
  afterEach(() => expect(errors.splice(0)).to.deep.equal([]));

  async function openAs(password: string): Promise<Page> {
    const profile = await openProfile({
      httpCredentials: { username: 'me', password },
      viewport: { width: 1280, height: 720 },
    });
    profile.setDefaultTimeout(LONG_TIMEOUT_MS);
    profile.on('weberror', (error) => errors.push(error.error().message));
    return profile.newPage();
  }

  async function send(method: string, path: string, body: object | null = null): Promise<string> {
    const reply = await fetch(origin + path, {
      method,
      headers: { Authorization: `Bearer ${WRITER}`, 'Content-Type': 'application/json' },
      body: body === null || body instanceof Buffer ? body : JSON.stringify(body),
    });
    const text = await reply.text();
    expect(reply.ok, text).to.equal(true);
    return text;
  }
  const write = (...steps: Step[]): Promise<string> => send('POST', '/transactions', { steps });
  const stored = async (of: NameSpace, name: string): Promise<NamedRecord | undefined> =>
    (JSON.parse(await send('POST', '/records', { [of]: [name] })) as Records)[of][0];

  const open = (fragment: string, tab = page): Promise<unknown> => tab.goto(`${origin}/ui/#${fragment}`);
  const button = (name: string | RegExp, tab = page): Locator =>
    tab.getByRole('button', { name, exact: true });
  const link = (name: string): Locator => page.getByRole('link', { name, exact: true });
  const field = (name: string, tab = page): Locator => tab.getByRole('textbox', { name });
  const sees = (text: string | RegExp, tab = page): Promise<void> => tab.getByText(text).first().waitFor();
  const lists = (...names: string[]): Promise<boolean> =>
    until(
      `the page lists ${names.join(' ')}`,
      async () => (await page.locator('.listing tbody th').allTextContents()).join() === names.join(),
      LONG_TIMEOUT_MS,
    );
  async function download(): Promise<{ name: string; content: Buffer }> {
    const [saved] = await Promise.all([page.waitForEvent('download'), button('Download').click()]);
    return { name: saved.suggestedFilename(), content: readFileSync(await saved.path()) };
  }

  const keepHistory = (): Promise<unknown> =>
    fetch(`${origin}/history/keep`, {
      method: 'POST',
      headers: { Authorization: `Bearer ${PEER}`, 'Content-Type': 'application/json' },
      body: JSON.stringify({ files_bytes: 1_000_000, keys_bytes: 1_000_000 }),
    });
  async function edit(of: NameSpace, name: string): Promise<void> {
    await open(`${of}?name=${name}`);
    await button('Edit').click();
  }
  async function save(): Promise<void> {
    await button('Save').click();
    await sees('Saved as revision');
  }

  it('shows an in-memory cluster without adding to its log', async () => {
    const put = (key: string): Promise<string> =>
      send('POST', `/keys/${key}`, { type: 'PUT', value: ['cat'] });
    const position = async (): Promise<unknown> =>
      (await send('GET', '/metrics')).match(/^surfstore_(revision|\w*last_index) .*/gm);
    await put('first/b');
    await open('cluster');
    await link('Keys').click();
    await link('first/').click();
    await lists('b');
    await put('first/a');
    const before = await position();
    expect(before).to.have.length(2);
    await lists('a', 'b');
    await link('a').click();
    await sees('"cat"');
    await link('Files').click();
    await sees('No files here.');
    expect(await position()).to.deep.equal(before);

    await page.goBack();
    await button('Edit').click();
    await field('Value').fill('["dog"]');
    await button('Save').click();
    await sees(/^Saved as revision \d+/);
    expect(await stored('keys', 'first/a')).to.deep.include({ value: ['dog'] });
  });

  it('lists folders in sorted pages, searches them, and follows changes', async () => {
    const names = Array.from({ length: 102 }, (_, at) => `n${String(at).padStart(3, '0')}`);
    await write(
      ...['sub/x', 'sub/y', ...names.toReversed()].map((name) => ({ file: `many/${name}`, hashlist: [] })),
    );
    await open('files');
    await link('many/').click();
    await lists(...names.slice(0, 100));
    await button('Next').click();
    await lists('n100', 'n101', 'sub/');
    await write({ file: 'many/n100', delete: true }, { file: 'many/z', hashlist: [] });
    await lists('n101', 'sub/', 'z');
    await page.getByLabel('Show deleted').check();
    await lists('n100', 'n101', 'sub/', 'z');
    await page.getByLabel('Show deleted').uncheck();
    await lists('n101', 'sub/', 'z');
    await button('Previous').click();
    await lists(...names.slice(0, 100));
    await link('n099').click();
    await sees('This file is empty.');
    expect((await page.locator('.facts').boundingBox())?.y, 'the details are in view').to.be.within(0, 600);
    await link('many/').click();
    await page.getByRole('searchbox').fill('s');
    await lists('sub/x', 'sub/y');
  });

  it('finds a key by a part of its name, but only within the prefixes of the token', async () => {
    await write(...['app-a/svc37/payment-Zebra-timeout', 'app-b/zebra'].map((key) => ({ key, value: 1 })));
    await open('keys');
    await page.getByLabel('Search by name').fill('zebra');
    await lists('app-a/svc37/payment-Zebra-timeout', 'app-b/zebra');
    await page.getByLabel('Search by name').fill('');
    const tab = await openAs(LIMITED);
    await open('keys', tab);
    await tab.getByLabel('Search by name').fill('ZEBRA');
    await sees('payment-Zebra-timeout', tab);
    expect(await tab.locator('.listing tbody th').count()).to.equal(1);
    await tab.context().close();
    await write(
      { key: 'app-a/svc37/payment-Zebra-timeout', delete: true },
      { key: 'app-b/zebra', delete: true },
    );
  });

  it('refuses the prefilled name of a key, and a file name that leaves its folder', async () => {
    await open('keys?new=shop/');
    await button('Save').click();
    await sees('enter a name, such as');
    await button('Cancel').click();
    for (const name of ['../up.txt', 'a//b.txt']) {
      await open('files?new=');
      await page.getByLabel('Text').check();
      await field('Name').fill(name);
      await button('Save').click();
      await sees('no part of the name may be empty');
      await button('Cancel').click();
    }
  });

  it('no longer names the saved revision after a later write', async () => {
    await write({ key: 'outdated', value: 'old' });
    await edit('keys', 'outdated');
    await save();
    await write({ key: 'outdated', value: 'later' });
    await page.getByText('Saved as revision').waitFor({ state: 'detached' });
  });

  it('creates a key that expires, refuses bad input, and keeps the time to live in an edit', async () => {
    await open('keys?folder=locks/');
    await link('New key').click();
    await field('Name').fill('locks/report');
    await field('Value').fill('{holder}');
    await field('Time to live').fill('0');
    await page.getByLabel('JSON').check();
    await button('Save').click();
    await sees('the value is not valid JSON');
    await page.getByLabel('Text', { exact: true }).check();
    await button('Save').click();
    await sees('1 to 86400 seconds');
    expect(await stored('keys', 'locks/report')).to.include({ removed: true });
    await field('Time to live').fill('3600');
    await button('Save').click();
    await sees(/^in (60|5\d) min$/);
    await button('Edit').click();
    await field('Value').fill('x'.repeat(5_000));
    await button('Save').click();
    await page.getByRole('group', { name: 'Value' }).getByText('x'.repeat(5_000)).waitFor();
    expect(await stored('keys', 'locks/report')).to.include({ value: 'x'.repeat(5_000), ttl_ms: 3_600_000 });
  });

  it("shows a key's lease in decimal, and as etcdctl prints it", async () => {
    const { id } = JSON.parse(await send('POST', '/leases/grant', { ttl_ms: 600_000 })) as { id: string };
    await write({ key: 'leased', value: 1, lease: id });
    await open('keys?name=leased');
    await sees(id);
    await sees(BigInt(id).toString(16).padStart(16, '0'));
    await write({ key: 'leased', delete: true });
  });

  it('lets neither of two tabs overwrite the other, and keeps the text of the loser', async () => {
    await write({ key: 'shared', value: 'old' });
    const other = await page.context().newPage();
    for (const [tab, text] of [
      [other, 'theirs'],
      [page, 'mine'],
    ] as const) {
      await open('keys?name=shared', tab);
      await button('Edit', tab).click();
      await field('Value', tab).fill(text);
    }
    await button('Save', other).click();
    await sees('Saved as revision', other);
    await button('Delete', other).click();
    await button('Delete key', other).waitFor();

    await button('Save').click();
    await page.getByRole('group', { name: 'Conflict' }).getByText('theirs').waitFor();
    expect(await stored('keys', 'shared')).to.include({ value: 'theirs' });
    await link('Cluster').click();
    await page.goBack();
    expect(await field('Value').inputValue()).to.equal('mine');
    await button(/^Overwrite revision \d+$/).click();
    await sees('Saved as revision');

    await button('Delete key', other).click();
    await sees('another client has changed this key', other);
    await other.close();
    await open('keys?new=');
    await field('Name').fill('shared');
    await field('Value').fill('1');
    await button('Save').click();
    await sees('A key with this name already exists');
    await button('Cancel').click();
    expect(await stored('keys', 'shared')).to.include({ value: 'mine' });
  });

  it('uploads, downloads and deletes a file, also without crypto.subtle', async () => {
    const content = randomBytes(300_000);
    await open('files?new=films/');
    await page.evaluate('delete Crypto.prototype.subtle');
    await page
      .getByLabel('File to upload')
      .setInputFiles({ name: 'rome.mp4', mimeType: 'video/mp4', buffer: content });
    await button('Save').click();
    await sees('5 blocks.');
    await sees('No preview');
    expect(await download()).to.deep.equal({ name: 'rome.mp4', content });
    await button('Delete').click();
    await button('Delete file').click();
    await sees('Deleted films/rome.mp4.');
    await sees('No files here.');
    expect(await stored('files', 'films/rome.mp4')).to.deep.include({ version: 2, hashlist: ['0'] });
    await page.reload();
  });

  it('edits a text file and keeps its line ends, down to an empty file', async () => {
    const block = Buffer.from('één\r\n');
    await send('PUT', `/blocks/${keyOf(block)}`, block);
    await write({ file: 'notes.txt', hashlist: [keyOf(block).toUpperCase()] });
    await open('files?name=notes.txt');
    for (const [before, typed, saved] of [
      ['één\n', 'één\ntwee\n', 'één\r\ntwee\r\n'],
      ['één\ntwee\n', '', ''],
    ] as const) {
      await button('Edit').click();
      expect(await field('Content').inputValue()).to.equal(before);
      await field('Content').fill(typed);
      await button('Save').click();
      await sees('Saved as revision');
      expect(await stored('files', 'notes.txt')).to.deep.include({ hashlist: [keyOf(Buffer.from(saved))] });
    }
    await sees('This file is empty.');
  });

  it('stores a new key as typed, and refuses JSON that would change', async () => {
    const value = '{"id": 1234567890123456789, "price": 1.10}';
    await open('keys?new=exact/');
    await field('Name').fill('exact/order');
    await field('Value').fill(value);
    await save();
    expect(await stored('keys', 'exact/order')).to.include({ value });
    await button('Edit').click();
    await page.getByLabel('JSON').check();
    await field('Value').fill('[1.10]');
    await button('Save').click();
    await sees('[1.10] would be stored as [1.1]');
    await button('Cancel').click();
  });

  it('keeps the line ends, the byte order mark and the lease of an edited key', async () => {
    const { id: lease } = JSON.parse(await send('POST', '/leases/grant', { ttl_ms: 600_000 })) as {
      id: string;
    };
    await write({ key: 'exact/crlf', value: '\ufeffa\r\nb', lease });
    await edit('keys', 'exact/crlf');
    expect(await field('Value').inputValue()).to.equal('a\nb');
    expect(await field('Time to live').count()).to.equal(0);
    await field('Value').fill('a\nc');
    await save();
    expect(await stored('keys', 'exact/crlf')).to.include({ value: '\ufeffa\r\nc', lease });
  });

  it('says why it cannot edit a key that is not UTF-8', async () => {
    await write({ key: 'exact/bytes', value: '/w==', encoding: 'base64' });
    await edit('keys', 'exact/bytes');
    await sees('Cannot edit: the value is not UTF-8 text');
    expect(await field('Value').count()).to.equal(0);
  });

  it('offers only to replace a file with mixed line ends', async () => {
    await send('PUT', '/files/exact/mixed', Buffer.from('a\r\nb\n'));
    await edit('files', 'exact/mixed');
    await sees('the text has mixed line ends');
    expect(await page.getByRole('radio').count()).to.equal(0);
    await page.getByLabel('File to upload').setInputFiles(temporaryFile('other', 'c'));
    await save();
    expect(await send('GET', '/files/exact/mixed')).to.equal('c');
  });

  it('names a new file after the last chosen file, unless a name was typed', async () => {
    const choose = (name: string): Promise<void> =>
      page.getByLabel('File to upload').setInputFiles(temporaryFile(name, name));
    await open('files?new=chosen/');
    await choose('first');
    await choose('second');
    expect(await field('Name').inputValue()).to.equal('chosen/second');
    await field('Name').fill('chosen/typed');
    await choose('third');
    await save();
    expect(await send('GET', '/files/chosen/typed')).to.equal('third');
  });

  it('says that the outcome of a save is unknown, unless the server has refused it', async () => {
    await write({ key: 'unanswered', value: 'old' });
    await edit('keys', 'unanswered');
    await field('Value').fill('new');
    for (const { status, body, text } of [
      { status: 503, body: 'timedOut: no majority', text: 'The outcome is unknown (timedOut' },
      { status: 503, body: 'noLeader: no majority', text: 'Cannot save: noLeader' },
      { status: 504, body: 'Gateway Timeout', text: 'The outcome is unknown (Gateway' },
    ]) {
      await page.route(
        '**/transactions',
        (route) => route.fulfill({ status, body, contentType: 'text/plain' }),
        { times: 1 },
      );
      await button('Save').click();
      await sees(text);
    }
    await page.route('**/transactions', (route) => route.fetch().then(() => route.abort()), { times: 1 });
    await button('Save').click();
    await sees('The outcome is unknown (the server does not answer)');
    expect(await stored('keys', 'unanswered')).to.include({ value: 'new' });
    // The second attempt gets the outcome of the first, and no conflict with it.
    await save();
  });

  it('confirms a save that the browser has sent twice', async () => {
    await write({ key: 'resent', value: 'old' });
    await edit('keys', 'resent');
    await page.route('**/transactions', (route) => route.fetch().then(() => route.continue()), { times: 1 });
    await save();
  });

  it('explains why a file cannot be downloaded', async () => {
    const hash = keyOf(Buffer.from('never stored'));
    await write({ file: 'odd/numbers', hashlist: [1, 2, 3] }, { file: 'odd/lost', hashlist: [hash] });
    await open('files?folder=odd/');
    await sees('3 hashes');
    await link('numbers').click();
    await sees('there is no content to show or download');
    expect(await button('Download').count()).to.equal(0);
    await open('files?name=odd/lost');
    await button('Download').click();
    await sees(/^Cannot download: block 1 of 1 cannot be read \(blockNotFound/);
    await page.route(`**/blocks/${hash}`, (route) => route.fulfill({ body: 'other bytes' }));
    await button('Download').click();
    await sees(/^Cannot download: .* do not match the hash/);
    await page.unrouteAll();
  });

  it('shows HTML and the characters of URLs in names and values as text', async () => {
    const folder = '<i>a & b+%20?#/';
    const name = '<img src=x onerror=alert(1)>';
    const value = '<script>alert(2)</script><b>x</b>';
    await write({ key: `html/${folder}${name}`, value });
    await open('keys?folder=html/');
    await link(folder).click();
    await sees(value);
    await link(name).click();
    await page.reload();
    expect(await page.getByRole('group', { name: 'Value' }).textContent()).to.equal(value);
    expect(await page.locator('#data-title').textContent()).to.equal(`Keyshtml/${folder}${name}`);
    expect(await page.locator('.data :is(i, img, script, b)').count()).to.equal(0);
  });

  it('offers a read-only token no changes', async () => {
    await write({ file: 'readable', hashlist: [] });
    const tab = await openAs(READER);
    await open('files', tab);
    await sees('Read-only token', tab);
    expect(await tab.getByRole('link', { name: 'New file' }).count()).to.equal(0);
    await tab.getByRole('link', { name: 'readable' }).click();
    await sees('This file is empty.', tab);
    expect(await tab.getByRole('button').allTextContents()).to.deep.equal(['Download']);
    await tab.context().close();
  });

  it('lets a limited token browse and edit its own prefixes, and nothing else', async () => {
    await write(...['app-a/mode', 'app-b/secret', 'shared/region'].map((key) => ({ key, value: 'old' })));
    const tab = await openAs(LIMITED);
    const follow = (name: string): Promise<void> =>
      tab.getByRole('link', { name, exact: true }).first().click();
    await open('', tab);
    await tab.locator('.listing').waitFor();
    expect(await tab.locator('.listing tbody th').allTextContents()).to.deep.equal(['app-a/', 'shared/']);
    expect(await tab.locator('.tabs a').allTextContents()).to.deep.equal([
      'Files',
      'Keys',
      'History',
      'Leases and locks',
    ]);
    expect(await axeProblems(tab)).to.deep.equal([]);
    await follow('app-a/');
    await write({ key: 'app-a/live', value: 1 });
    await follow('live');
    await button('Edit', tab).click();
    await field('Value', tab).fill('2');
    await button('Save', tab).click();
    await sees('Saved as revision', tab);
    expect(await stored('keys', 'app-a/live')).to.include({ value: 2 });
    await follow('Files');
    await follow('New file');
    await tab.locator('input[type=file]').setInputFiles(temporaryFile('notes.txt', 'hello'));
    await button('Save', tab).click();
    await sees('Saved as', tab);
    await sees('hello', tab);
    expect(await stored('files', 'app-a/notes.txt')).to.include({ version: 1 });
    await open('keys?name=shared/region', tab);
    await sees('Read-only here', tab);
    await sees('old', tab);
    expect(await button('Edit', tab).count()).to.equal(0);
    await open('keys?name=app-b/secret', tab);
    await sees('needs the permission read:keys=app-b/', tab);
    await tab.context().close();
  });

  it('creates, edits and deletes a key with the keyboard alone', async () => {
    const hasFocus = async (target: Locator): Promise<boolean> =>
      (await target.and(page.locator(':focus')).count()) === 1;
    async function activate(target: Locator): Promise<void> {
      await target.waitFor();
      for (let presses = 0; !(await hasFocus(target)); presses += 1) {
        expect(presses, 'presses of Tab').to.be.below(12);
        await page.keyboard.press('Tab');
      }
      await page.keyboard.press('Enter');
    }
    async function typeInto(name: string, text: string): Promise<void> {
      await until(`${name} has the focus`, () => hasFocus(field(name)), LONG_TIMEOUT_MS);
      await page.keyboard.press('End');
      await page.keyboard.type(text);
    }
    await open('keys?folder=typed/');
    await activate(link('New key'));
    await typeInto('Name', 'k');
    await page.keyboard.press('Tab');
    await page.keyboard.press('Tab');
    await typeInto('Value', '4');
    await activate(button('Save'));
    await activate(button('Edit'));
    await typeInto('Value', '2');
    await activate(button('Save'));
    await sees('Saved as revision');
    expect(await stored('keys', 'typed/k')).to.include({ value: '42' });
    await activate(button('Delete'));
    await button('Delete key').waitFor();
    await page.keyboard.press('Shift+Tab');
    await page.keyboard.press('Enter');
    await sees('Deleted typed/k.');
    expect(await stored('keys', 'typed/k')).to.include({ removed: true });
  });

  it('has no axe violations and does not scroll sideways, in light mode on a desktop and dark mode on a phone', async () => {
    const name = `axe/${'long'.repeat(40)}`;
    await write({ key: name, value: [name], ttl_ms: 3_600_000 }, { file: name, hashlist: ['1'.repeat(64)] });
    async function check(what: string): Promise<void> {
      for (const [colorScheme, width] of [
        ['dark', 390],
        ['light', 1280],
      ] as const) {
        await page.emulateMedia({ colorScheme });
        await page.setViewportSize({ width, height: 720 });
        expect(await axeProblems(page), `${what}, ${colorScheme}`).to.deep.equal([]);
        expect(await page.evaluate('document.documentElement.scrollWidth'), what).to.be.at.most(width);
      }
    }
    await open('keys?folder=axe/');
    await lists(name.slice(4));
    await check('a folder');
    await open(`files?name=${name}`);
    await sees('1 not found on any server');
    await button('Delete').click();
    await check('a file');
    await open(`keys?name=${name}`);
    await button('Edit').click();
    await field('Value').waitFor();
    await write({ key: name, value: 1 });
    await button('Save').click();
    await sees('Not saved.');
    await check('the editor');
  });

  for (const [who, token] of [
    ['a writer', WRITER],
    ['a limited token', LIMITED],
  ] as const)
    for (const [of, root] of [
      ['files', '/files/'],
      ['keys', '/values/'],
    ] as const)
      it(`lets ${who} download, restore and undelete versions of ${of}`, async () => {
        await keepHistory();
        const name = `app-a/${who}.txt`;
        for (const text of ['first draft', 'second draft']) await send('PUT', root + name, Buffer.from(text));
        const tab = await openAs(token);
        await open(`${of}?name=${name}`, tab);
        const [saved] = await Promise.all([
          tab.waitForEvent('download'),
          button(/^Download revision/, tab)
            .nth(1)
            .click(),
        ]);
        expect(readFileSync(await saved.path(), 'utf8')).to.equal('first draft');
        await button(/^Restore/, tab).click();
        await sees('Restored revision', tab);
        expect(await send('GET', root + name)).to.equal('first draft');
        await send('DELETE', root + name);
        await button(/^Undelete/, tab).waitFor();
        expect(await axeProblems(tab)).to.deep.equal([]);
        await button(/^Undelete/, tab).click();
        await button('Edit', tab).waitFor();
        expect(await send('GET', root + name)).to.equal('first draft');
        await tab.context().close();
      });

  const MARKUP = '<img src=x onerror=alert(1)>';

  it('restores a deleted prefix in three clicks, within the prefixes of the token, and undoes that', async () => {
    const names = [MARKUP, 'b', 'c'].map((name) => `app-a/<b>db/${name}`);
    await write(...[...names, 'hidden/a'].map((key) => ({ key, value: 1 })));
    await write(...[...names, 'hidden/a'].map((key) => ({ key, delete: true as const })));
    const tab = await openAs(LIMITED);
    await open('', tab);
    await tab.getByRole('link', { name: 'History' }).click();
    const choice = button(/^Plan a revert: \d keys deleted/, tab).first();
    await choice.waitFor();
    expect(await axeProblems(tab)).to.deep.equal([]);
    await choice.click();
    await tab.getByRole('checkbox', { name: 'Only this change' }).uncheck();
    await tab.getByRole('checkbox', { name: 'Only the changes of' }).uncheck();
    await sees(MARKUP, tab);
    expect(await axeProblems(tab)).to.deep.equal([]);
    // The plan that the user has reviewed does not include this write.
    await write({ key: 'app-a/<b>db/c', value: 2 });
    await button('Revert', tab).click();
    await sees('Result: 2 restored, 1 not possible', tab);
    expect(await stored('keys', 'app-a/<b>db/b')).to.include({ value: 1 });
    expect(await stored('keys', 'app-a/<b>db/c')).to.include({ value: 2 });
    expect(await tab.locator('main').innerHTML()).not.to.match(/hidden\/|<img/);
    await write({ key: 'app-a/<b>db/later', value: 3 });
    await button('Undo this revert', tab).click();
    await button('Revert', tab).click();
    await sees('Result: 0 restored', tab);
    expect(await stored('keys', 'app-a/<b>db/later')).to.include({ value: 3 });
    await sees('Result: 0 restored, 2 deleted', tab);
    expect(await stored('keys', 'app-a/<b>db/c')).to.include({ value: 2 });
    await tab.context().close();
  });

  it('shows a difference in indentation, in the versions and in a plan', async () => {
    const values = ['db:\n  port: 1', 'db:\n    port: 1'];
    for (const value of values) await write({ key: 'indented', value });
    const [before, after] = values.map((value) => JSON.stringify(value));
    await open('keys?name=indented');
    await button(/^Restore revision/).waitFor();
    expect(await page.locator('.versions .summary').allInnerTexts()).to.deep.equal([after, before]);
    await open('history?filter=indented');
    await button('Plan a revert: indented overwritten').click();
    expect(await page.getByText('restore: ').innerText()).to.equal(`restore: ${after} → ${before}`);
    await open('keys');
  });

  it('undoes the latest work of one author in three clicks, and shows notes as text', async () => {
    const asApp = (key: string, value: string) =>
      fetch(`${origin}/transactions`, {
        method: 'POST',
        headers: {
          Authorization: `Bearer ${LIMITED}`,
          'Content-Type': 'application/json',
          'SurfStore-Note': MARKUP,
        },
        body: JSON.stringify({ steps: [{ key: `app-a/mixed/${key}`, value }] }),
      });
    await write(...['a', 'b', 'c'].map((key) => ({ key: `app-a/mixed/${key}`, value: 'good' })));
    for (const key of ['a', 'b', 'a']) await asApp(key, 'bad');
    await write({ key: 'app-a/mixed/c', value: 'better' });
    await open('history?filter=app-a/mixed/');
    await sees(MARKUP);
    expect(await page.locator('header').textContent()).to.match(/cluster at .*, token editor/);
    expect(await button(/^Plan a revert of token app-a/).count()).to.equal(1);
    await page.getByLabel('Filter by author').fill('editor');
    await until('the list is filtered', async () => (await page.getByText('token app-a').count()) === 0);
    await page.getByLabel('Filter by author').fill('');
    await button(/^Plan a revert of token app-a/).click();
    await sees('restore: "bad" → "good"');
    expect(await axeProblems(page)).to.deep.equal([]);
    await button('Revert').click();
    await sees('Result: 2 restored.');
    for (const [key, value] of Object.entries({ a: 'good', b: 'good', c: 'better' }))
      expect(await stored('keys', `app-a/mixed/${key}`)).to.include({ value });
    await open('keys?name=app-a/mixed/a');
    await sees('token editor “revert to');
    expect(await page.locator('main').innerHTML()).not.to.include('<img');
  });

  it('filters the history by a part of an author or a note, and returns from a plan with Back', async () => {
    await fetch(`${origin}/transactions`, {
      method: 'POST',
      headers: {
        Authorization: `Bearer ${WRITER}`,
        'Content-Type': 'application/json',
        'SurfStore-Note': 'Deploy 42',
      },
      body: JSON.stringify({ steps: [{ key: 'noted/a', value: 1 }] }),
    });
    await open('cluster');
    await open('history?filter=noted/');
    await page.getByLabel('Filter by note').fill('nothing');
    await sees('The history has no changes here.');
    await page.getByLabel('Filter by author').fill('token ED');
    await page.getByLabel('Filter by note').fill('ploy 4');
    await button(/^Plan a revert: .*noted/)
      .last()
      .click();
    await button('Back to the changes').waitFor();
    await page.goBack();
    expect(await page.getByLabel('Filter by note').inputValue()).to.equal('ploy 4');
  });

  it('restores a key that expires now, and says why a version that expired cannot be restored', async () => {
    await write({ key: 'expiring', value: 'first', ttl_ms: 600_000 });
    await write({ key: 'expiring', value: 'second' });
    await write({ key: 'expiring', value: 'third', ttl_ms: 600_000 });
    await open('keys?name=expiring');
    await sees('Cannot be restored: it had a lease or a time to live');
    await button(/^Restore revision/).click();
    await sees('Restored revision');
    expect(await stored('keys', 'expiring'))
      .to.include({ value: 'second' })
      .and.not.have.property('ttl_ms');
  });

  for (const { seen, isDeleted } of [
    { seen: 'an earlier revision', isDeleted: false },
    { seen: 'no revision, on an older page of a deleted key', isDeleted: true },
  ])
    it(`does not restore over an expiring key if the user has seen ${seen}`, async () => {
      await keepHistory();
      const key = `app-a/unseen-${isDeleted}`;
      // One more than a page of versions.
      for (let value = 0; value <= 20; value += 1) await write({ key, value });
      if (isDeleted) await write({ key, delete: true });
      const tab = await openAs(LIMITED);
      await open(`keys?name=${key}`, tab);
      await button('Older versions', tab).click();
      await button('Older versions', tab).waitFor({ state: 'detached' });
      // A limited token polls. Once a poll of the record hangs, the page cannot learn of the lock.
      await new Promise((resolve, reject) => void tab.route(/\/ui\/record\?/, resolve).catch(reject));
      await write({ key, value: 'lock', ttl_ms: 600_000 });
      await button(/^Restore revision/, tab)
        .last()
        .click();
      await sees(/Cannot restore|Restored revision/, tab);
      expect(await stored('keys', key)).to.include({ value: 'lock', ttl_ms: 600_000 });
      await sees('Cannot restore', tab);
      await write({ key, delete: true });
      await tab.context().close();
    });

  it('filters the history by the author anonymous', async () => {
    const cluster = await Cluster.start(1, {
      flags: ['--tokens', temporaryFile('tokens', `${TOKENS}write *\n`)],
    });
    await cluster.leader(LONG_TIMEOUT_MS);
    const openOrigin = `http://localhost:${cluster.port(0)}`;
    for (const { path, token, body } of [
      { path: '/history/keep', token: PEER, body: { keys_bytes: 1_000_000 } },
      { path: '/transactions', token: WRITER, body: { steps: [{ key: 'signed', value: 1 }] } },
      { path: '/transactions', token: undefined, body: { steps: [{ key: 'nameless', value: 1 }] } },
    ]) {
      const headers = {
        'Content-Type': 'application/json',
        ...(token && { Authorization: `Bearer ${token}` }),
      };
      const reply = await fetch(openOrigin + path, { method: 'POST', headers, body: JSON.stringify(body) });
      expect(reply.ok, await reply.text()).to.equal(true);
    }
    const tab = await openAs(WRITER);
    await tab.goto(`${openOrigin}/ui/#history`);
    await sees('signed created', tab);
    await tab.getByLabel('Filter by author').fill('anonymous');
    await tab.getByText('signed created').first().waitFor({ state: 'detached' });
    expect(await tab.locator('tbody th').allTextContents()).to.deep.equal(['nameless created keys']);
    await tab.context().close();
  });

  it('does not remove an ignore rule, although its file is the only name of a burst', async () => {
    await send('PUT', '/files/ruled/.surfignore', Buffer.from('.env\n'));
    await open('history');
    await page.getByLabel('Filter by prefix').fill('ruled/');
    await until('the list is filtered', async () => (await page.locator('tbody th').count()) === 1);
    await button(/^Plan a revert: .*ruled/)
      .last()
      .click();
    await sees('give its name to surfstore revert');
    expect(await button('Revert').count()).to.equal(0);
  });

  it('compares two versions of a text, shows its size, and undoes its deletion', async () => {
    for (const text of ['same\nold\n', `same\n${MARKUP}\n`])
      await send('PUT', '/files/compared', Buffer.from(text));
    await open('files?name=compared');
    await sees('Content (34 B)');
    for (const at of [0, 1]) await page.getByRole('checkbox', { name: 'Compare revision' }).nth(at).check();
    expect([await page.locator('del').textContent(), await page.locator('ins').textContent()]).to.deep.equal([
      '-old',
      `+${MARKUP}`,
    ]);
    for (const name of ['Delete', 'Delete file', 'Undo']) await button(name).click();
    await sees('Restored compared.');
    expect(await send('GET', '/files/compared')).to.include(MARKUP);
  });

  it('reverts only the changes of a row, and not the later ones of its author', async () => {
    await keepHistory();
    const asApp = (key: string): Promise<unknown> =>
      fetch(`${origin}/values/${key}`, {
        method: 'PUT',
        headers: { Authorization: `Bearer ${LIMITED}` },
        body: 'theirs',
      });
    await write({ key: 'app-a/row/a', value: 1 });
    await asApp('app-a/row/between');
    await write({ key: 'app-a/row/b', value: 1 });
    await open('history?filter=app-a/row/');
    await button('Plan a revert: 2 keys created under app-a/row/').click();
    await sees('Plan: ');
    await write({ key: 'app-a/row/later', value: 1 });
    await page.getByLabel('Prefix of keys').fill('app-a/');
    await page.getByLabel('Prefix of keys').blur();
    await button('Revert').click();
    await sees('Result: ');
    expect(await page.getByRole('status').last().textContent()).to.equal('Result: 0 restored, 2 deleted.');
    for (const name of ['between', 'later'])
      expect(await stored('keys', `app-a/row/${name}`)).to.have.property('value');
  });

  it("undoes its own deletion, and not another client's", async () => {
    await keepHistory();
    await write({ key: 'undone', value: 'mine' });
    await open('keys?name=undone');
    for (const name of ['Delete', 'Delete key']) await button(name).click();
    await sees('Deleted undone.');
    await write({ key: 'undone', value: 'theirs' });
    await button('Undo').click();
    await sees('Cannot undo');
    await write({ key: 'undone', delete: true });
    await button('Undo').click();
    await sees('Restored undone.');
    expect(await stored('keys', 'undone')).to.include({ value: 'mine' });
  });

  it('shows the buttons of the versions on a narrow screen', async () => {
    await keepHistory();
    for (const letter of 'ab') await write({ key: 'narrow', value: letter.repeat(200) });
    const tab = await openAs(WRITER);
    await open('keys?name=narrow', tab);
    for (const width of [360, 920]) {
      await tab.setViewportSize({ width, height: 720 });
      const box = await button(/^Restore revision/, tab).boundingBox();
      expect(box && box.x + box.width).to.be.below(width);
      expect(await tab.evaluate('document.documentElement.scrollWidth')).to.be.at.most(width);
    }
    await tab.context().close();
  });

  it('lists deleted keys on request', async () => {
    await write({ key: 'listed/a', value: 1 }, { key: 'listed/b', value: 1 });
    await write({ key: 'listed/a', delete: true });
    await open('keys?folder=listed/');
    await page.getByLabel('Show deleted').check();
    await lists('a', 'b');
    await page.getByLabel('Show deleted').uncheck();
    await lists('b');
  });

  it('shows the holder and the waiters of each lock, but not to a token for other prefixes', async () => {
    const grant = async () =>
      (JSON.parse(await send('POST', '/leases/grant', { ttl_ms: 600_000 })) as { id: string }).id;
    const waiter = await grant();
    const holder = await grant();
    for (const lease of [holder, waiter])
      await write({ key: `queue/${BigInt(lease).toString(16)}`, value: '', lease });
    await write({ key: 'app-a/lock', value: [MARKUP], ttl_ms: 600_000 });
    await open('leases');
    await sees(MARKUP);
    const cells = await page
      .getByRole('row', { name: /^queue\/? lock or election/ })
      .getByRole('cell')
      .allTextContents();
    expect(cells.map((text) => /lease (\d+) expires in/.exec(text)?.[1])).to.deep.equal([holder, waiter]);
    expect(await axeProblems(page)).to.deep.equal([]);
    const tab = await openAs(LIMITED);
    await open('leases', tab);
    await sees(MARKUP, tab);
    expect(await tab.locator('main').textContent())
      .not.to.include('queue')
      .and.not.include(holder);
    await tab.context().close();
  });

  it('shows a binary name escaped, and edits and deletes its key', async () => {
    const key = 'bytes/\udcfe/a\udcff';
    await write({ key, binary_name: true, value: 1 });
    await open('keys?folder=bytes/');
    await link('\\xfe/').click();
    await link('a\\xff').click();
    await button('Edit').click();
    await field('Value').fill('2');
    await button('Save').click();
    await sees(/^Saved as revision \d+/);
    expect(await stored('keys', key)).to.include({ value: 2 });
    await button('Delete').click();
    await button('Delete key').click();
    await sees('Deleted bytes/\\xfe/a\\xff.');
  });
});
