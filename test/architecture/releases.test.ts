import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';

const root = join(import.meta.dirname, '..', '..');

/** The replay of old entries and snapshots, the migration of LevelDB, and the forms of old entries. */
const READERS_OF_OLD_DATA = /^src\/server\/(?:stateMachine|upgrade\/leveldb|upgrade\/entryKinds)\b/;
/** Backups are written in the form of a lower level. */
const BACKUP_FORM = /import \{ BACKUP_LEVEL \} from '[./]+stateMachine\/features\.js'/;

/** Release 1.0 may be named, because a server runs beside it. */
const rules = {
  'a release before 1.0':
    /\b(?:releases?|versions?|surfstore) (?:[a-z]+ ){0,2}0\.[1-9]\b|\b(?:of|in|before|since) 0\.[1-9](?:[,;:]|\.(?:\s|$)| (?:or|and) )/i,
  'a feature level below 6': /\blevels? [1-5]\b|\blevel\w* *(?:[<>]=?|[=!]==|:) *[1-5]\b/i,
  'the features of a level': /\bLEVEL_OF\b|\bhasFeature\b|\blevel\.has\(|stateMachine\/features\.js/,
};

describe('older releases', () => {
  const sources = ['src', 'python/surfstore'].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter((path) => /\.(?:tsx?|py)$/.test(path))
      .map((path) => `${folder}/${path.replaceAll('\\', '/')}`)
      .map((path) => ({ path, text: readFileSync(join(root, path), 'utf8').replace(BACKUP_FORM, '') })),
  );

  for (const [subject, pattern] of Object.entries(rules))
    it(`leave no mention of ${subject} outside the readers of old data`, () => {
      const mentioning = sources.filter(({ text }) => pattern.test(text)).map(({ path }) => path);
      expect(mentioning, 'the readers themselves').to.not.deep.equal([]);
      expect(mentioning.filter((path) => !READERS_OF_OLD_DATA.test(path))).to.deep.equal([]);
    });
});
