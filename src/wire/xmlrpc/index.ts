export {
  XmlRpcClient,
  XmlRpcTransportError,
  type CallOptions,
  type Done,
  type PendingRequest,
  type RequestOptions,
  type XmlRpcClientOptions,
} from './client.js';
export { decodeBody } from './encoding.js';
export { carriedByXml, escapeText, indexOfForbidden } from '../xml/text.js';
export { CALL_LIMITS, parseMethodCall, parseMethodResponse } from './parser.js';
export {
  handleXmlRpc,
  type CallContext,
  type Connection,
  type Dispatch,
  type XmlRpcServerOptions,
} from './server.js';
export {
  jsonAsXml,
  methodResponsePieces,
  serializeFault,
  serializeMethodCall,
  serializeMethodResponse,
  serializeValue,
  serializeValuePieces,
  stringOfParts,
} from './writer.js';
export {
  FAULT_CODES,
  PrebuiltXml,
  XmlRpcDateTime,
  XmlRpcDouble,
  XmlRpcFault,
  XmlRpcParseError,
  type ParsedValue,
  type XmlRpcValue,
} from './types.js';
