import { ConfigError } from './clusterFile.js';

/** A bucket of an object store, and the credentials for it. */
interface BucketLocation {
  readonly endpoint: string;
  readonly bucket: string;
  readonly prefix: string;
  readonly region: string;
  readonly style?: 'host';
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

const EXAMPLE = 's3://bucket/prefix?endpoint=http://localhost:7480';

/**
 * Reads `s3://BUCKET/PREFIX?endpoint=URL&region=REGION&style=host` and, from the environment, `AWS_ACCESS_KEY_ID` and
 * `AWS_SECRET_ACCESS_KEY`.
 *
 * @throws ConfigError
 */
export function blockLocationOf(text: string, env: NodeJS.ProcessEnv): BucketLocation {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const endpoint = url?.searchParams.get('endpoint') ?? '';
  const isEndpoint = /^https?:\/\/[^/?#]+\/?$/.test(endpoint) && URL.canParse(endpoint);
  if (url?.protocol !== 's3:' || url.hostname === '' || !isEndpoint)
    throw new ConfigError(`--blocks must be of the form ${EXAMPLE}, got ${JSON.stringify(text)}`);
  // A file of variables that was saved on Windows leaves a carriage return at the end of each.
  const variable = (name: string): string => env[name]?.trim() ?? '';
  const accessKeyId = variable('AWS_ACCESS_KEY_ID');
  const secretAccessKey = variable('AWS_SECRET_ACCESS_KEY');
  if (accessKeyId === '' || secretAccessKey === '')
    throw new ConfigError(
      '--blocks needs the credentials of the object store: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    );
  if (variable('AWS_SESSION_TOKEN') !== '')
    throw new ConfigError(
      '--blocks needs long-term credentials: those in the environment are temporary (AWS_SESSION_TOKEN is set)',
    );
  const region = (url.searchParams.get('region')?.trim() ?? variable('AWS_REGION')) || 'us-east-1';
  const place = { endpoint, bucket: url.hostname, prefix: prefixIn(url), region };
  return { ...place, ...styleIn(url, endpoint), accessKeyId, secretAccessKey };
}

/** @throws ConfigError */
function prefixIn({ pathname }: URL): string {
  try {
    const path = decodeURIComponent(pathname.replace(/^\/+|\/+$/g, ''));
    return path === '' ? '' : `${path}/`;
  } catch {
    throw new ConfigError(`the prefix in --blocks is a part of a URL: write % as %25 in ${pathname}`);
  }
}

/** @throws ConfigError */
function styleIn({ searchParams, hostname: bucket }: URL, endpoint: string): Pick<BucketLocation, 'style'> {
  const style = searchParams.get('style')?.trim().toLowerCase() ?? 'path';
  if (style === 'path') return {};
  if (style !== 'host')
    throw new ConfigError(`style in --blocks must be path or host, got ${JSON.stringify(style)}`);
  if (!URL.canParse(endpoint.replace('://', `://${bucket}.`)))
    throw new ConfigError(`style=host in --blocks needs an endpoint with a host name, got ${endpoint}`);
  return { style };
}
