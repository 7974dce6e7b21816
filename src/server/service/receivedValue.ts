import { isAscii, isUtf8 } from 'node:buffer';
import type { KeyRecord } from '../../protocol/records.js';
import { valueOfBytes } from '../../protocol/valueInput.js';
import { BinaryValue } from '../../util/bytes/binaryValue.js';
import { toByteString } from '../../util/bytes/byteStrings.js';
import { LONG_VALUE_CHARS, passAsJson } from '../stateMachine/longValues.js';

/** As {@link valueOfBytes}, but a long binary value never becomes Base64. */
export function receiveValue(bytes: Buffer): Pick<KeyRecord, 'value' | 'encoding'> {
  if (bytes.length < LONG_VALUE_CHARS) return valueOfBytes(bytes);
  if (isAscii(bytes)) return { value: toByteString(bytes) };
  return isUtf8(bytes)
    ? { value: bytes.toString() }
    : { value: passAsJson(new BinaryValue(toByteString(bytes))), encoding: 'base64' };
}
