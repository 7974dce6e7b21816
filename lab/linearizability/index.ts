/** Histories of what clients asked and were told, and checkers of them. No I/O: runs anywhere. */
export { canonicalJson } from './canonicalJson.js';
export * from './history.js';
export { decodeHistory, encodeHistory, HistoryFormatError } from './historyCodec.js';
export { checkFiles, checkHistory, checkKeyValues, fileMapModel, keyValueModel } from './linearizability.js';
export { searchLinearization, type Model, type SearchOptions } from './wgl.js';
export type { Interval } from './wgl.js';
