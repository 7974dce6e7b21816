/** Client histories and their linearizability checkers. This module does no I/O, so it also runs in a browser. */
export { canonicalJson } from './canonicalJson.js';
export * from './history.js';
export { decodeHistory, encodeHistory, HistoryFormatError } from './historyCodec.js';
export { checkFiles, checkHistory, checkKeyValues, fileMapModel, keyValueModel } from './linearizability.js';
export { checkRevisions, type RevisionCall, type RevisionOperation } from './revisions.js';
export { searchLinearization, type Model, type SearchOptions } from './wgl.js';
export type { Interval } from './wgl.js';
