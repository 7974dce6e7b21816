openapi: 3.0.3
info:
  title: SurfStore over HTTP
  version: 1.1.0
  description: |
    The answers of every server over plain HTTP, on the same port as XML-RPC at `/RPC2`.

    The key/value service at `/keys/{key}` stores lists of strings; every server accepts every request. The JSON
    messages at `/messages` store any JSON value under the same keys; a server that does not lead redirects. All of it
    is in the same replicated log as the files.

    Later versions may add members of any type to the objects in the answers: ignore those that you do not know.

    The dashboard at `/ui/` is a page for people (docs/teams/monitoring.md); what it asks for may change with it.
    The routes under `/v3/` follow the specification of etcd's JSON gateway (docs/teams/etcd.md).

    A server with `--tokens` answers a request without a valid token with 401, and one whose token is too low or
    lacks the prefix with 403, each with a line of text that begins with `notAllowed` (see docs/reference/security.md).

    Only `/keys`, `/values` and `/files` evaluate `If-Match` and `If-None-Match` in a write.
    Any other such condition, and
    `If-Unmodified-Since`, is refused with 400, and an unknown `Host` without a valid token with 421 (see `--allowed-hosts`).

    HEAD works like GET, and so does OPTIONS at `/livez`, `/readyz` and `/leader`. Other methods are answered with 405 and the methods that exist, other paths with 404, requests
    with the `Origin` of another site with 403 unless the server allows it (`--allow-origins`), a body without
    `Content-Length` or chunks with 411, a request that pauses or trickles with 408, and unforeseen errors with 500, each with a line of text.
  license:
    name: MIT
servers:
  - url: http://localhost:9001
    description: any server of the cluster
security:
  - {}
  - basic: []
  - bearer: []
tags:
  - name: keys
  - name: revisions
  - name: messages
  - name: blocks
  - name: administration
paths:
  /keys:
    get:
      tags: [keys]
      operationId: listKeys
      summary: One page of the keys, in the order of their code points
      description: |
        Each page shows the keys of one moment. Over several pages, a key that exists all the while comes exactly once.
        Other parameters are refused.
      parameters:
        - name: prefix
          in: query
          description: Only keys that begin with this.
          schema:
            type: string
        - name: after
          in: query
          description: Only keys that come after this one, which need not exist; the `next` of the page before.
          schema:
            type: string
        - name: limit
          in: query
          description: At most this many keys. A page of long keys has fewer; only `next` tells whether more follow.
          schema:
            type: integer
            minimum: 1
            maximum: 10000
            default: 1000
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/TimeoutMs'
      responses:
        '200':
          description: The page, which may be empty.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/KeyPage'
        '400':
          $ref: '#/components/responses/BadRequest'
        '503':
          $ref: '#/components/responses/Unavailable'
  /keys/{key}:
    parameters:
      - $ref: '#/components/parameters/Key'
      - $ref: '#/components/parameters/TimeoutMs'
    get:
      tags: [keys]
      operationId: getKey
      summary: The list of strings under a key
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The value.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ListOfStrings'
        '304':
          description: '`If-None-Match` names the current `ETag`.'
        '412':
          description: '`If-Match` does not name the current `ETag`.'
          content:
            text/plain:
              schema:
                type: string
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          description: There is no such key.
          content:
            text/plain:
              schema:
                type: string
        '503':
          $ref: '#/components/responses/Unavailable'
    post:
      tags: [keys]
      operationId: changeKey
      summary: Sets the list under a key, or adds to it
      description: |
        `PUT` sets the whole list. `APPEND` adds a string, or each string of a list, at the end; a key that is missing or
        empty counts as an empty list. Only `PUT` may be conditional; its answer then has the new `ETag`.
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/Note'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              oneOf:
                - $ref: '#/components/schemas/Put'
                - $ref: '#/components/schemas/Append'
      responses:
        '204':
          description: Done, and known on a majority of the servers.
        '400':
          $ref: '#/components/responses/BadRequest'
        '409':
          description: |
            The client has sent a later request already (`staleRequest`), or its session is not open, or no longer open
            (`sessionExpired`). The request has no effect now, but an earlier attempt at it may have had one.
          content:
            text/plain:
              schema:
                type: string
        '412':
          $ref: '#/components/responses/ConditionFailed'
        '413':
          $ref: '#/components/responses/TooLarge'
        '415':
          $ref: '#/components/responses/NotJson'
        '422':
          description: The Idempotency-Key was used for a different request before; nothing was done.
          content:
            text/plain:
              schema:
                type: string
        '503':
          $ref: '#/components/responses/Unavailable'
    delete:
      tags: [keys]
      operationId: deleteKey
      summary: Removes a key and its value, of any kind
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/Note'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
      responses:
        '204':
          description: Done, and known on a majority of the servers.
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          description: There is no such key.
          content:
            text/plain:
              schema:
                type: string
        '409':
          description: As for a POST, `staleRequest` or `sessionExpired`.
          content:
            text/plain:
              schema:
                type: string
        '412':
          $ref: '#/components/responses/ConditionFailed'
        '422':
          description: The Idempotency-Key was used for a different request before; nothing was done.
          content:
            text/plain:
              schema:
                type: string
        '503':
          $ref: '#/components/responses/Unavailable'
  /sessions:
    parameters:
      - $ref: '#/components/parameters/TimeoutMs'
    post:
      tags: [keys]
      operationId: openSession
      summary: Opens a session, in which a client numbers its writes
      description: |
        Takes no body. If the answer was lost, open another session: unused sessions are forgotten in time.
      responses:
        '201':
          description: The session is open, and known on a majority of the servers.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Session'
        '400':
          $ref: '#/components/responses/BadRequest'
        '503':
          $ref: '#/components/responses/Unavailable'
  # Generated by npm run operation-reference. Edit src/protocol/operations instead.
  /records:
    post:
      tags: [revisions]
      operationId: getRecords
      description: Reads the records of up to 1,000 files and keys, all as of one revision.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                files:
                  type: array
                  maxItems: 1000
                  items: { type: string }
                  nullable: true
                  default: []
                keys:
                  type: array
                  maxItems: 1000
                  items: { type: string }
                  nullable: true
                  default: []
                at:
                  description: A revision, or a time in ISO 8601 with its zone.
                  oneOf: [{ type: integer }, { type: string }]
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [revision, files, keys]
                properties:
                  revision: { type: integer }
                  files: { type: array, items: { $ref: '#/components/schemas/Record' } }
                  keys: { type: array, items: { $ref: '#/components/schemas/Record' } }
        '400': { $ref: '#/components/responses/BadRequest' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /feed:
    post:
      tags: [revisions]
      operationId: getChanges
      description: Lists a prefix or one name in pages. With the last cursor it continues, and then gives what has changed, for which it waits up to wait_ms. Whenever more is false, the records so far equal the store at revision.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [of]
              properties:
                of: { type: string, enum: [files, keys] }
                prefix: { type: string, nullable: true, default: '' }
                name: { type: string, nullable: true }
                cursor: { type: string, nullable: true }
                limit: { type: integer, minimum: 1, maximum: 10000, nullable: true, default: 1000 }
                wait_ms: { type: integer, minimum: 0, maximum: 600000, nullable: true, default: 0 }
                at:
                  description: A revision, or a time in ISO 8601 with its zone.
                  oneOf: [{ type: integer }, { type: string }]
                every_change: { type: boolean, nullable: true, default: false }
                binary_names: { type: boolean, nullable: true, default: false }
                partial: { type: boolean, nullable: true, default: false }
                archive: { type: string, enum: [permanent, noted] }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [records, revision, cursor, more]
                properties:
                  records: { type: array, items: { $ref: '#/components/schemas/Record' } }
                  revision: { type: integer }
                  cursor: { type: string }
                  more: { type: boolean }
        '400': { $ref: '#/components/responses/BadRequest' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /transactions:
    post:
      tags: [revisions]
      operationId: transact
      description: 'Performs all steps under one revision, or none. A failed condition is no error: failed is the position of its step.'
      parameters:
        - { $ref: '#/components/parameters/IdempotencyKey' }
        - { $ref: '#/components/parameters/Note' }
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [steps]
              properties:
                steps: { $ref: '#/components/schemas/Steps' }
                epoch:
                  type: integer
                  format: int64
                  minimum: 0
                  maximum: 9007199254740991
                  nullable: true
                unchanged: { $ref: '#/components/schemas/UnchangedPrefix' }
                request: { $ref: '#/components/schemas/Request' }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [applied]
                properties:
                  applied: { type: boolean }
                  revision: { type: integer }
                  failed: { type: integer }
        '400': { $ref: '#/components/responses/BadRequest' }
        '409': { $ref: '#/components/responses/NotCurrent' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '422': { $ref: '#/components/responses/RequestReused' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /delete-prefix:
    post:
      tags: [revisions]
      operationId: deletePrefix
      description: Atomically deletes the keys with a prefix, unless it covers a sibling, as app does for app/ and app-admin/. An empty prefix needs all.
      parameters:
        - { $ref: '#/components/parameters/IdempotencyKey' }
        - { $ref: '#/components/parameters/Note' }
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [prefix]
              properties:
                prefix: { type: string }
                all: { type: boolean, nullable: true }
                request: { $ref: '#/components/schemas/Request' }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [deleted]
                properties: { deleted: { type: integer } }
        '400': { $ref: '#/components/responses/BadRequest' }
        '409': { $ref: '#/components/responses/NotCurrent' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '422': { $ref: '#/components/responses/RequestReused' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /versions:
    post:
      tags: [revisions]
      operationId: getVersions
      description: Reads the records of one name, newest first, each with its time.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [of, name]
              properties:
                of: { type: string, enum: [files, keys] }
                name: { type: string }
                before: { type: integer, format: int64, minimum: 0, nullable: true }
                limit: { type: integer, minimum: 1, maximum: 10000, nullable: true, default: 1000 }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [versions, more, oldest]
                properties:
                  renames:
                    type: array
                    items:
                      type: object
                      required: [revision, from]
                      properties: { revision: { type: integer }, from: { type: string } }
                  versions: { type: array, items: { $ref: '#/components/schemas/Record' } }
                  more: { type: boolean }
                  oldest: { type: integer }
        '400': { $ref: '#/components/responses/BadRequest' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /history/activity:
    post:
      tags: [revisions]
      operationId: getActivity
      description: Summarizes the recent changes in bursts, newest first.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [of]
              properties:
                of: { type: string, enum: [files, keys] }
                prefix: { type: string, nullable: true, default: '' }
                since:
                  description: A revision, or a time in ISO 8601 with its zone.
                  oneOf: [{ type: integer }, { type: string }]
                limit: { type: integer, minimum: 1, maximum: 1000, nullable: true, default: 30 }
                by: { type: string, nullable: true }
                by_kind:
                  type: string
                  enum: [token, certificate, unnamed-token, anonymous, expiry]
                by_note: { type: string, nullable: true }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [bursts, more, oldest, truncated]
                properties:
                  bursts:
                    type: array
                    items:
                      type: object
                      required: [kind, before, revision, changes, folder, names]
                      properties:
                        kind:
                          type: string
                          enum: [attributes, created, deleted, expiring, frequent, overwritten]
                        before: { type: integer }
                        revision: { type: integer }
                        first_time: { type: string }
                        last_time: { type: string }
                        changes: { type: integer }
                        folder: { type: string }
                        names: { type: array, items: { type: string } }
                        replaced: { type: integer }
                        author:
                          type: object
                          required: [kind, name]
                          properties:
                            kind:
                              type: string
                              enum: [anonymous, certificate, expiry, token, unnamed-token]
                            name: { type: string }
                        note: { type: string }
                  more: { type: boolean }
                  oldest: { type: integer }
                  truncated: { type: boolean }
        '400': { $ref: '#/components/responses/BadRequest' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /history/changes:
    post:
      tags: [revisions]
      operationId: getAllChanges
      description: Reads every change of files and keys in order, after the revision and timeline of the previous page, or from now on.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                after: { type: integer, format: int64, minimum: 0, nullable: true }
                timeline: { type: string, nullable: true }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required:
                  - records
                  - timestamps
                  - revision
                  - timeline
                  - more
                  - forgotten
                  - files_for_ms
                  - collected
                properties:
                  records:
                    type: array
                    items:
                      type: object
                      required: [name, revision, of]
                      properties:
                        version: { type: integer }
                        hashlist: { $ref: '#/components/schemas/HashList' }
                        name: { type: string }
                        revision: { $ref: '#/components/schemas/Revision' }
                        author:
                          description: Only at `/versions`, and in a feed of every change.
                          type: object
                          required: [kind, name]
                          properties:
                            kind:
                              type: string
                              enum: [token, certificate, unnamed-token, anonymous, expiry]
                            name: { type: string }
                        note:
                          type: string
                          description: What the client has sent as the header `SurfStore-Note`.
                        of: { type: string, enum: [files, keys] }
                        replaced: { type: integer }
                        was: { type: string, enum: [deleted, expiring] }
                        appended: { type: boolean }
                        lease_ttl_ms: { type: integer }
                        value: { description: Any JSON. }
                        ttl_ms:
                          type: integer
                          description: The time to live that the key was written with.
                        created: { $ref: '#/components/schemas/Revision' }
                        lease: { $ref: '#/components/schemas/LeaseId' }
                        encoding:
                          type: string
                          enum: [base64]
                          description: The value is the Base64 of bytes.
                        removed: { type: boolean, enum: [true] }
                  timestamps:
                    type: array
                    items:
                      type: object
                      required: [revision, time]
                      properties:
                        after: { type: string }
                        revision: { type: integer }
                        time: { type: string }
                  revision: { type: integer }
                  timeline: { type: string }
                  more: { type: boolean }
                  forgotten: { type: integer }
                  files_for_ms: { type: integer }
                  collected: { type: integer }
                  tokens_revision: { type: integer }
        '400': { $ref: '#/components/responses/BadRequest' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /history/preview-forget:
    post:
      tags: [revisions]
      operationId: previewForget
      description: Counts the old versions of files that forgetDeleted with this age would discard.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [seconds]
              properties:
                seconds: { type: integer, minimum: 0, maximum: 2147483647 }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [versions, retained]
                properties: { versions: { type: integer }, retained: { type: integer } }
        '400': { $ref: '#/components/responses/BadRequest' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /history:
    post:
      tags: [revisions]
      operationId: getHistory
      description: Reads the budget, size and oldest revision of each history. Each archive has the oldest revision of these names.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                prefix: { type: string, nullable: true, default: '' }
                name: { type: string, nullable: true }
                noted: { type: boolean, nullable: true, default: false }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [revision, files, keys, files_for_ms]
                properties:
                  revision: { type: integer }
                  files:
                    type: object
                    required: [bytes_max, bytes, changes, oldest]
                    properties:
                      bytes_max: { type: integer }
                      bytes: { type: integer }
                      changes: { type: integer }
                      oldest: { type: integer }
                      oldest_time: { type: string }
                      archive:
                        type: object
                        required: [oldest, bytes_max, bytes, changes]
                        properties:
                          oldest: { type: integer }
                          bytes_max: { type: integer }
                          bytes: { type: integer }
                          changes: { type: integer }
                          oldest_time: { type: string }
                  keys:
                    type: object
                    required: [bytes_max, bytes, changes, oldest]
                    properties:
                      bytes_max: { type: integer }
                      bytes: { type: integer }
                      changes: { type: integer }
                      oldest: { type: integer }
                      oldest_time: { type: string }
                      archive:
                        type: object
                        required: [oldest, bytes_max, bytes, changes]
                        properties:
                          oldest: { type: integer }
                          bytes_max: { type: integer }
                          bytes: { type: integer }
                          changes: { type: integer }
                          oldest_time: { type: string }
                  files_for_ms: { type: integer }
                  keys_for_ms: { type: integer }
        '400': { $ref: '#/components/responses/BadRequest' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /history/keep:
    post:
      tags: [revisions]
      operationId: keepHistory
      description: Changes the given budgets and retention times.
      parameters:
        - { $ref: '#/components/parameters/IdempotencyKey' }
        - { $ref: '#/components/parameters/Note' }
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                files_bytes: { type: integer, minimum: 0, maximum: 1073741824, nullable: true }
                keys_bytes: { type: integer, minimum: 0, maximum: 1073741824, nullable: true }
                files_for_ms:
                  type: integer
                  format: int64
                  minimum: 0
                  maximum: 9007199254740991
                  nullable: true
                keys_for_ms:
                  type: integer
                  format: int64
                  minimum: 0
                  maximum: 9007199254740991
                  nullable: true
                request: { $ref: '#/components/schemas/Request' }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [revision, files, keys, files_for_ms]
                properties:
                  revision: { type: integer }
                  files:
                    type: object
                    required: [bytes_max, bytes, changes, oldest]
                    properties:
                      bytes_max: { type: integer }
                      bytes: { type: integer }
                      changes: { type: integer }
                      oldest: { type: integer }
                      oldest_time: { type: string }
                      archive:
                        type: object
                        required: [oldest, bytes_max, bytes, changes]
                        properties:
                          oldest: { type: integer }
                          bytes_max: { type: integer }
                          bytes: { type: integer }
                          changes: { type: integer }
                          oldest_time: { type: string }
                  keys:
                    type: object
                    required: [bytes_max, bytes, changes, oldest]
                    properties:
                      bytes_max: { type: integer }
                      bytes: { type: integer }
                      changes: { type: integer }
                      oldest: { type: integer }
                      oldest_time: { type: string }
                      archive:
                        type: object
                        required: [oldest, bytes_max, bytes, changes]
                        properties:
                          oldest: { type: integer }
                          bytes_max: { type: integer }
                          bytes: { type: integer }
                          changes: { type: integer }
                          oldest_time: { type: string }
                  files_for_ms: { type: integer }
                  keys_for_ms: { type: integer }
        '400': { $ref: '#/components/responses/BadRequest' }
        '409': { $ref: '#/components/responses/NotCurrent' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '422': { $ref: '#/components/responses/RequestReused' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /history/compact:
    post:
      tags: [revisions]
      operationId: compactHistory
      description: Discards the history before a moment, by default all of it.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                of: { type: string, enum: [files, keys] }
                at:
                  description: A revision, or a time in ISO 8601 with its zone.
                  oneOf: [{ type: integer }, { type: string }]
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [revision, files, keys, files_for_ms]
                properties:
                  revision: { type: integer }
                  files:
                    type: object
                    required: [bytes_max, bytes, changes, oldest]
                    properties:
                      bytes_max: { type: integer }
                      bytes: { type: integer }
                      changes: { type: integer }
                      oldest: { type: integer }
                      oldest_time: { type: string }
                      archive:
                        type: object
                        required: [oldest, bytes_max, bytes, changes]
                        properties:
                          oldest: { type: integer }
                          bytes_max: { type: integer }
                          bytes: { type: integer }
                          changes: { type: integer }
                          oldest_time: { type: string }
                  keys:
                    type: object
                    required: [bytes_max, bytes, changes, oldest]
                    properties:
                      bytes_max: { type: integer }
                      bytes: { type: integer }
                      changes: { type: integer }
                      oldest: { type: integer }
                      oldest_time: { type: string }
                      archive:
                        type: object
                        required: [oldest, bytes_max, bytes, changes]
                        properties:
                          oldest: { type: integer }
                          bytes_max: { type: integer }
                          bytes: { type: integer }
                          changes: { type: integer }
                          oldest_time: { type: string }
                  files_for_ms: { type: integer }
                  keys_for_ms: { type: integer }
        '400': { $ref: '#/components/responses/BadRequest' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /history/hold:
    post:
      tags: [revisions]
      operationId: holdHistory
      description: Keeps a moment readable while these names are reverted to it, within twice the budget.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [of, at]
              properties:
                of: { type: string, enum: [files, keys] }
                prefix: { type: string, nullable: true, default: '' }
                name: { type: string, nullable: true }
                at:
                  description: A revision, or a time in ISO 8601 with its zone.
                  oneOf: [{ type: integer }, { type: string }]
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [revision, for_ms]
                properties: { revision: { type: integer }, for_ms: { type: integer } }
        '400': { $ref: '#/components/responses/BadRequest' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /leases/grant:
    post:
      tags: [revisions]
      operationId: grantLease
      description: Grants a lease. Its keys vanish together when it is not renewed in time.
      parameters:
        - { $ref: '#/components/parameters/IdempotencyKey' }
        - { $ref: '#/components/parameters/Note' }
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [ttl_ms]
              properties:
                ttl_ms: { type: integer, minimum: 1000, maximum: 86400000 }
                request: { $ref: '#/components/schemas/Request' }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content: { application/json: { schema: { $ref: '#/components/schemas/Lease' } } }
        '400': { $ref: '#/components/responses/BadRequest' }
        '409': { $ref: '#/components/responses/NotCurrent' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '422': { $ref: '#/components/responses/RequestReused' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /leases/renew:
    post:
      tags: [revisions]
      operationId: renewLease
      description: Restarts the time to live of a lease.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [id]
              properties: { id: { type: string }, timeout_ms: { $ref: '#/components/schemas/TimeoutMs' } }
      responses:
        '200':
          description: The result.
          content: { application/json: { schema: { $ref: '#/components/schemas/Lease' } } }
        '400': { $ref: '#/components/responses/BadRequest' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /leases/renew-many:
    post:
      tags: [revisions]
      operationId: renewLeases
      description: Renews up to 1,000 leases, and gives the ids of those that no longer exist.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [ids]
              properties:
                ids: { type: array, maxItems: 1000, items: { type: string } }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [ended]
                properties: { ended: { type: array, items: { type: string } } }
        '400': { $ref: '#/components/responses/BadRequest' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /leases/revoke:
    post:
      tags: [revisions]
      operationId: revokeLease
      description: Removes a lease, and gives the number of its keys, which are deleted with it.
      parameters:
        - { $ref: '#/components/parameters/IdempotencyKey' }
        - { $ref: '#/components/parameters/Note' }
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [id]
              properties:
                id: { type: string }
                request: { $ref: '#/components/schemas/Request' }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [deleted]
                properties: { deleted: { type: integer } }
        '400': { $ref: '#/components/responses/BadRequest' }
        '409': { $ref: '#/components/responses/NotCurrent' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '422': { $ref: '#/components/responses/RequestReused' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /leases:
    post:
      tags: [revisions]
      operationId: getLeases
      description: Reads a page of leases or, with id, one lease with its keys.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                id: { type: string, nullable: true }
                after: { type: string, nullable: true }
                limit: { type: integer, minimum: 1, maximum: 10000, nullable: true, default: 1000 }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [leases, more]
                properties:
                  leases: { type: array, items: { $ref: '#/components/schemas/Lease' } }
                  more: { type: boolean }
        '400': { $ref: '#/components/responses/BadRequest' }
        '410': { $ref: '#/components/responses/Gone' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /tokens:
    post:
      tags: [administration]
      operationId: getTokens
      description: Lists the tokens of the cluster and the lines of all files of tokens, with their last uses. The members in unanswered have not reported theirs.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties: { timeout_ms: { $ref: '#/components/schemas/TimeoutMs' } }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [replicated, tokens, unanswered]
                properties:
                  replicated: { type: boolean }
                  tokens:
                    type: array
                    items:
                      type: object
                      required: [in_cluster, in_files_of, revoked, name, permissions]
                      properties:
                        digest: { type: string }
                        in_cluster: { type: boolean }
                        in_files_of: { type: array, items: { type: integer } }
                        revoked: { type: boolean }
                        last_used_at: { type: integer }
                        name: { type: string }
                        permissions: { type: string }
                        expires_at: { type: integer }
                  unanswered: { type: array, items: { type: integer } }
        '400': { $ref: '#/components/responses/BadRequest' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /tokens/add:
    post:
      tags: [administration]
      operationId: addTokens
      description: Adds up to 200 tokens. Each replaces a token with the same digest, unless that is revoked.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [tokens]
              properties:
                tokens: { $ref: '#/components/schemas/NewTokens' }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [applied]
                properties: { applied: { type: boolean } }
        '400': { $ref: '#/components/responses/BadRequest' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /tokens/remove:
    post:
      tags: [administration]
      operationId: removeTokens
      description: Revokes up to 200 tokens for ever, whether the cluster or a file has them.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [digests]
              properties:
                digests: { $ref: '#/components/schemas/TokenDigests' }
                timeout_ms: { $ref: '#/components/schemas/TimeoutMs' }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [applied]
                properties: { applied: { type: boolean } }
        '400': { $ref: '#/components/responses/BadRequest' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '415': { $ref: '#/components/responses/NotJson' }
        '503': { $ref: '#/components/responses/Unavailable' }
  # End of the generated paths.
  /values/{key}:
    parameters:
      - { $ref: '#/components/parameters/Key' }
      - { $ref: '#/components/parameters/TimeoutMs' }
    get:
      tags: [revisions]
      operationId: getValue
      summary: Reads the value of a key as plain bytes
      parameters:
        - { name: at, in: query, schema: { $ref: '#/components/schemas/Moment' } }
      responses:
        '200':
          description: The stored bytes, or the JSON text of any other value.
          headers:
            ETag: { $ref: '#/components/headers/ETag' }
          content:
            application/octet-stream: { schema: { type: string, format: binary } }
            text/plain: { schema: { type: string } }
            application/json: { schema: {} }
        '304': { description: The revision is that of `If-None-Match`. }
        '400': { $ref: '#/components/responses/BadRequest' }
        '404': { $ref: '#/components/responses/NoSuchName' }
        '410': { $ref: '#/components/responses/Gone' }
        '412': { $ref: '#/components/responses/ConditionFailed' }
        '503': { $ref: '#/components/responses/Unavailable' }
    put:
      tags: [revisions]
      operationId: putValue
      summary: Stores the body, of any content type, as the value of a key
      parameters:
        - { $ref: '#/components/parameters/IdempotencyKey' }
        - { $ref: '#/components/parameters/Note' }
        - { $ref: '#/components/parameters/IfMatch' }
        - { $ref: '#/components/parameters/IfNoneMatch' }
        - { name: lease, in: query, schema: { $ref: '#/components/schemas/LeaseId' } }
        - { name: ttl_ms, in: query, schema: { type: integer } }
      requestBody:
        content:
          application/octet-stream: { schema: { type: string, format: binary } }
      responses:
        '204':
          description: Stored.
          headers:
            ETag: { $ref: '#/components/headers/ETag' }
        '400': { $ref: '#/components/responses/BadRequest' }
        '409': { $ref: '#/components/responses/NotCurrent' }
        '410': { $ref: '#/components/responses/Gone' }
        '412': { $ref: '#/components/responses/ConditionFailed' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '422': { $ref: '#/components/responses/RequestReused' }
        '503': { $ref: '#/components/responses/Unavailable' }
    delete:
      tags: [revisions]
      operationId: deleteValue
      summary: Deletes a key
      parameters:
        - { $ref: '#/components/parameters/IdempotencyKey' }
        - { $ref: '#/components/parameters/Note' }
        - { $ref: '#/components/parameters/IfMatch' }
        - { $ref: '#/components/parameters/IfNoneMatch' }
      responses:
        '204': { description: Deleted. }
        '400': { $ref: '#/components/responses/BadRequest' }
        '404': { $ref: '#/components/responses/NoSuchName' }
        '409': { $ref: '#/components/responses/NotCurrent' }
        '412': { $ref: '#/components/responses/ConditionFailed' }
        '422': { $ref: '#/components/responses/RequestReused' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /files/{name}:
    parameters:
      - { name: name, in: path, required: true, schema: { type: string } }
      - { $ref: '#/components/parameters/TimeoutMs' }
    get:
      tags: [revisions]
      operationId: getFile
      summary: Reads the content of a file as plain bytes
      parameters:
        - { name: at, in: query, schema: { $ref: '#/components/schemas/Moment' } }
      responses:
        '200':
          description: The content. If a later block is lost, the connection is cut.
          headers:
            ETag: { $ref: '#/components/headers/ETag' }
          content:
            application/octet-stream: { schema: { type: string, format: binary } }
        '304': { description: The revision is that of `If-None-Match`. }
        '400': { $ref: '#/components/responses/BadRequest' }
        '404': { $ref: '#/components/responses/NoSuchName' }
        '410': { $ref: '#/components/responses/Gone' }
        '412': { $ref: '#/components/responses/ConditionFailed' }
        '503': { $ref: '#/components/responses/Unavailable' }
    put:
      tags: [revisions]
      operationId: putFile
      summary: Stores the body, of any content type, as the content of a file
      parameters:
        - { $ref: '#/components/parameters/IdempotencyKey' }
        - { $ref: '#/components/parameters/Note' }
        - { $ref: '#/components/parameters/IfMatch' }
        - { $ref: '#/components/parameters/IfNoneMatch' }
      requestBody:
        content:
          application/octet-stream: { schema: { type: string, format: binary } }
      responses:
        '204':
          description: Stored.
          headers:
            ETag: { $ref: '#/components/headers/ETag' }
        '400': { $ref: '#/components/responses/BadRequest' }
        '409': { $ref: '#/components/responses/NotCurrent' }
        '412': { $ref: '#/components/responses/ConditionFailed' }
        '413': { $ref: '#/components/responses/TooLarge' }
        '422': { $ref: '#/components/responses/RequestReused' }
        '503': { $ref: '#/components/responses/Unavailable' }
        '507': { $ref: '#/components/responses/StoreFull' }
    delete:
      tags: [revisions]
      operationId: deleteFile
      summary: Deletes a file
      parameters:
        - { $ref: '#/components/parameters/IdempotencyKey' }
        - { $ref: '#/components/parameters/Note' }
        - { $ref: '#/components/parameters/IfMatch' }
        - { $ref: '#/components/parameters/IfNoneMatch' }
      responses:
        '204': { description: Deleted. }
        '400': { $ref: '#/components/responses/BadRequest' }
        '404': { $ref: '#/components/responses/NoSuchName' }
        '409': { $ref: '#/components/responses/NotCurrent' }
        '412': { $ref: '#/components/responses/ConditionFailed' }
        '422': { $ref: '#/components/responses/RequestReused' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /messages:
    post:
      tags: [messages]
      operationId: sendMessage
      summary: One JSON message, one reply
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/Note'
        - name: Surfstore-Forward
          in: header
          description: A follower forwards the message to the leader instead of replying with a redirect.
          schema:
            type: string
            enum: ['1']
      description: |
        The same messages may be sent as lines over a plain TCP connection to the same port: one JSON object per line, and
        one line as the reply to each.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Message'
      responses:
        '200':
          description: The reply, be it success, fail or redirect.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Reply'
        '400':
          description: The body is not a JSON object, or has no payload where one is needed.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Fail'
            text/plain:
              schema:
                type: string
        '413':
          description: The body is larger than the server allows.
          content:
            text/plain:
              schema:
                type: string
        '415':
          $ref: '#/components/responses/NotJson'
  /blocks/{hash}:
    parameters:
      - name: hash
        in: path
        required: true
        description: The SHA-256 of the block, 64 digits in lower case hex.
        schema:
          type: string
          pattern: '^[0-9a-f]{64}$'
    get:
      tags: [blocks]
      operationId: getBlock
      summary: A block, or a part of it, whichever server has it
      description: The hash of the whole block is verified before the first byte is sent.
      responses:
        '200':
          description: The block.
          content:
            application/octet-stream:
              schema:
                type: string
                format: binary
        '206':
          description: The part that `Range` asks for, a single one; other ranges are ignored.
          content:
            application/octet-stream:
              schema:
                type: string
                format: binary
        '304':
          description: '`If-None-Match` names the block.'
        '412':
          description: '`If-Match` does not name the current `ETag`.'
          content:
            text/plain:
              schema:
                type: string
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          description: '`blockNotFound`: no server has the block.'
          content:
            text/plain:
              schema:
                type: string
        '416':
          description: The range begins behind the end of the block.
          content:
            text/plain:
              schema:
                type: string
        '503':
          $ref: '#/components/responses/BlocksUnavailable'
    put:
      tags: [blocks]
      operationId: putBlock
      summary: Stores a block on a majority of the servers
      description: |
        The answer carries `Surfstore-Copies`: on how many servers the block lies now. With data directories, success
        needs a majority of the voters; in memory, one is enough.
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema:
              type: string
              format: binary
      responses:
        '201':
          description: Stored.
          content:
            text/plain:
              schema:
                type: string
        '204':
          description: It was stored already.
        '400':
          $ref: '#/components/responses/BadRequest'
        '413':
          description: The block is larger than 8 MiB.
          content:
            text/plain:
              schema:
                type: string
        '415':
          description: The body is compressed with something other than gzip or deflate.
          content:
            text/plain:
              schema:
                type: string
        '503':
          $ref: '#/components/responses/BlocksUnavailable'
        '507':
          description: '`blockStoreFull`: the disks are full, or the limits of the stores are reached; nothing was stored.'
          content:
            text/plain:
              schema:
                type: string
  /blocks/batch:
    put:
      tags: [blocks]
      operationId: putBlocks
      summary: Store many small blocks
      description: For each block its SHA-256 as 32 bytes, its length as four bytes, the highest first, and its bytes.
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema:
              type: string
              format: binary
      responses:
        '200':
          description: All are stored. For each, in their order, whether it was not stored before.
          content:
            application/json:
              schema:
                type: object
                required: [isNew]
                properties:
                  isNew:
                    type: array
                    items:
                      type: boolean
        '400':
          $ref: '#/components/responses/BadRequest'
        '413':
          description: The body is larger than 8 MiB.
          content:
            text/plain:
              schema:
                type: string
        '415':
          description: The body is compressed with something other than gzip or deflate.
          content:
            text/plain:
              schema:
                type: string
        '503':
          $ref: '#/components/responses/BlocksUnavailable'
        '507':
          description: There is no room for a block.
          content:
            text/plain:
              schema:
                type: string
  /blocks/stored:
    post:
      tags: [blocks]
      operationId: storedBlocks
      summary: Which of these blocks have as many copies as an upload needs
      parameters:
        - name: any
          in: query
          description: With 1, one copy is enough, as for a download.
          schema: { type: string, enum: ['1'] }
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [hashes]
              properties:
                hashes:
                  type: array
                  maxItems: 1000
                  items:
                    type: string
      responses:
        '200':
          description: Those that are stored, in the order of the question. In this epoch none of them is collected.
          content:
            application/json:
              schema:
                type: object
                required: [epoch, stored]
                properties:
                  epoch:
                    type: integer
                    minimum: 0
                  stored:
                    type: array
                    items:
                      type: string
        '400':
          $ref: '#/components/responses/BadRequest'
        '413':
          description: The body is too large.
          content:
            text/plain:
              schema:
                type: string
        '415':
          description: The body is not JSON.
          content:
            text/plain:
              schema:
                type: string
        '503':
          $ref: '#/components/responses/BlocksUnavailable'
  /blocks:
    get:
      tags: [blocks]
      operationId: blockUsage
      summary: What the store of this server holds
      responses:
        '200':
          description: Of this server alone, unless the store is shared by all.
          content:
            application/json:
              schema:
                type: object
                required: [blocks, bytes, damaged, missing, shared, epoch]
                properties:
                  blocks:
                    type: integer
                  bytes:
                    type: integer
                  damaged:
                    type: integer
                    description: Blocks found damaged and set aside since the start of the server.
                  missing:
                    type: integer
                    nullable: true
                    description: |
                      Blocks that files need and this server should have, but lacked when it last looked; null before it has
                      looked, as long as there are no files, and where all servers share a store.
                  shared:
                    type: boolean
                  epoch:
                    type: integer
        '503':
          $ref: '#/components/responses/BlocksUnavailable'
  /blocks/history:
    get:
      tags: [blocks]
      operationId: getReplacedVersions
      summary: A page of the old versions of files, whose blocks are still needed
      parameters:
        - { name: after, in: query, description: The `next` of the previous page., schema: { type: integer } }
      responses:
        '200':
          description: The page.
          content:
            application/json:
              schema:
                type: object
                required: [versions, next]
                properties:
                  versions: { type: array, items: { $ref: '#/components/schemas/Record' } }
                  next: { type: integer, nullable: true }
        '400': { $ref: '#/components/responses/BadRequest' }
        '503': { $ref: '#/components/responses/Unavailable' }
  /blocks/collection:
    post:
      tags: [blocks]
      operationId: collectBlocks
      summary: A step of a garbage collection, which `surfstore blocks gc` leads
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [step]
              properties:
                step:
                  type: string
                  enum: [begin, raise, sweep, end]
                collection:
                  type: string
                epoch:
                  type: integer
                grace_ms:
                  type: integer
                dry_run:
                  type: boolean
                discard_versions:
                  type: boolean
                  description: Lets a sweep discard the old versions of files that have no retention time; otherwise 400.
      responses:
        '200':
          description: The epoch; after a sweep, what was found.
          content:
            application/json:
              schema:
                oneOf:
                  - type: object
                    required: [epoch]
                    properties:
                      epoch:
                        type: integer
                      shared:
                        type: boolean
                        description: Whether all servers share one store; then a sweep by one of them does everything.
                  - type: object
                    required: [blocks, bytes, referenced, spared, removed, removedBytes, shared]
                    properties:
                      blocks:
                        type: integer
                      bytes:
                        type: integer
                      referenced:
                        type: integer
                      spared:
                        type: integer
                      removed:
                        type: integer
                      removedBytes:
                        type: integer
                      droppedVersions: { type: integer }
                      failed:
                        type: integer
                        description: Blocks and folders that were left alone because of an error; only where there are any.
                      failure:
                        type: string
                        description: The first of these errors.
                      shared:
                        type: boolean
        '400':
          $ref: '#/components/responses/BadRequest'
        '409':
          description: Another collection has begun, the epoch is not the one named, or the server was restarted; nothing was done.
          content:
            text/plain:
              schema:
                type: string
        '413':
          description: The body is too large.
          content:
            text/plain:
              schema:
                type: string
        '415':
          description: The body is not JSON.
          content:
            text/plain:
              schema:
                type: string
        '503':
          $ref: '#/components/responses/Unavailable'
  /changes:
    get:
      tags: [blocks]
      operationId: awaitChange
      summary: Waits until a file has changed
      parameters:
        - name: since
          in: query
          required: true
          description: The `index` of the last answer, or 0.
          schema:
            type: integer
            minimum: 0
        - name: timeout_ms
          in: query
          schema:
            type: integer
            minimum: 1
            maximum: 600000
            default: 30000
      responses:
        '200':
          description: A file has changed after `since`, the log is another one, or the time is up and a majority has confirmed that nothing has changed. The index may be lower than `since`.
          content:
            application/json:
              schema:
                type: object
                required: [index, epoch, changed]
                properties:
                  index:
                    type: integer
                  epoch:
                    type: integer
                  changed:
                    type: boolean
        '400':
          $ref: '#/components/responses/BadRequest'
        '503':
          $ref: '#/components/responses/Unavailable'
  /admin/status:
    get:
      tags: [administration]
      operationId: getStatus
      summary: The state of this server, under the names that PySyncObj gives it, and more
      responses:
        '200':
          description: The state, also of a server that is crashed by its hook.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Status'
  /admin/backup:
    get:
      tags: [administration]
      operationId: getBackup
      summary: The state after a linearizable read, as a backup file without the blocks
      parameters:
        - name: level_max
          in: query
          description: The highest feature level whose backups the caller reads. A backup has the form of level 5, so a lower value gets 400.
          schema:
            type: integer
            minimum: 5
            maximum: 1000
            default: 5
        - name: only
          in: query
          description: Only the table of tokens, in the format `surfstore-tokens`.
          schema:
            type: string
            enum: [tokens]
        - name: timeout_ms
          in: query
          description: How long the server looks for a majority.
          schema:
            type: integer
            minimum: 1
            maximum: 600000
            default: 10000
      responses:
        '200':
          description: The lines of a backup (docs/reference/backups.md). Only the last one shows that the answer is whole.
          content:
            application/jsonl:
              schema:
                type: string
        '400':
          $ref: '#/components/responses/BadRequest'
        '503':
          $ref: '#/components/responses/Unavailable'

  /admin/backup/retire:
    post:
      tags: [administration]
      operationId: retireBackup
      summary: Makes this server forget the continuous backup, until a follower reports again
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
      responses:
        '200':
          description: The server no longer warns about the age of the backup.
          content:
            application/json:
              schema:
                type: object
  /livez:
    get:
      tags: [administration]
      operationId: getLiveness
      summary: Whether the process answers
      responses:
        '200':
          description: It does.
          content:
            text/plain:
              schema:
                type: string
  /readyz:
    get:
      tags: [administration]
      operationId: getReadiness
      summary: Whether this server takes part in the cluster and knows a leader
      responses:
        '200':
          description: It does.
          content:
            text/plain:
              schema:
                type: string
        '503':
          description: It does not; the text says why.
          content:
            text/plain:
              schema:
                type: string
  /leader:
    get:
      tags: [administration]
      operationId: getLeadership
      summary: Whether this server is ready and leads; a health check for load balancers
      responses:
        '200':
          description: It does.
          content:
            text/plain:
              schema:
                type: string
        '503':
          description: It does not; the text says why.
          content:
            text/plain:
              schema:
                type: string
  /version:
    get:
      tags: [administration]
      operationId: getVersion
      summary: Which program this is
      responses:
        '200':
          description: Its name and versions.
          content:
            application/json:
              schema:
                type: object
                required: [name, version, node]
                properties:
                  name:
                    type: string
                    enum: [surfstore]
                  version:
                    type: string
                  node:
                    type: string
  /metrics:
    get:
      tags: [administration]
      operationId: getMetrics
      summary: Metrics in the text format of Prometheus
      responses:
        '200':
          description: All metrics, also of a server that is crashed by its hook.
          content:
            text/plain:
              schema:
                type: string
components:
  securitySchemes:
    basic:
      type: http
      scheme: basic
      description: The token is the password; the user name does not matter.
    bearer:
      type: http
      scheme: bearer
  parameters:
    Consistency:
      name: consistency
      in: query
      description: |
        `linearizable`: the state at some moment since the request was sent, confirmed by a majority of the
        servers. `local`: what this server has applied, which may be out of date; needs no majority.
      schema:
        type: string
        enum: [linearizable, local]
        default: linearizable
    Key:
      name: key
      in: path
      required: true
      description: URL-encoded, slashes too (`%2F`); 1 to 4096 bytes of UTF-8.
      schema:
        type: string
        minLength: 1
    TimeoutMs:
      name: timeout_ms
      in: query
      description: How long to wait for a leader and a majority, in milliseconds.
      schema:
        type: integer
        minimum: 1
        maximum: 600000
        default: 10000
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: |
        Makes the write safe to send again: it takes effect once. Either a name for this single request, such as
        `"8e03978e-40d5"`, or a client with a number that rises from 1 with each of its requests: the `clientId` of a
        session, `"1234"; sequence=1`, or a name that the client has chosen, `"laptop-7"; sequence=1`, which must not
        be a number of more than ten digits. A client has one request under way at a time.
      schema:
        type: string
    Note:
      name: SurfStore-Note
      in: header
      description: A note that the history keeps with the change, as percent-encoded UTF-8. It is cut to 100 characters.
      schema:
        type: string
    IfMatch:
      name: If-Match
      in: header
      description: Write only if the key has this `ETag`, such as `"12"`.
      schema:
        type: string
    IfNoneMatch:
      name: If-None-Match
      in: header
      description: Write only if the key does not exist.
      schema:
        type: string
        enum: ['*']
  headers:
    ETag:
      description: The revision of the key in double quotes.
      schema:
        type: string
  responses:
    ConditionFailed:
      description: The condition in `If-Match` or `If-None-Match` has failed; nothing was done.
      content:
        text/plain:
          schema:
            type: string
    NoSuchName:
      description: 'There is no such key or file.'
      content:
        text/plain: { schema: { type: string } }
    NotCurrent:
      description: '`staleRequest`, `sessionExpired` or `epochMoved`.'
      content:
        text/plain: { schema: { type: string } }
    Gone:
      description: '`compacted`: the history does not reach back that far; `cursorRefused`: list again; or `leaseNotFound`.'
      content:
        text/plain: { schema: { type: string } }
    RequestReused:
      description: 'The request id was used for a different request before; nothing was done.'
      content:
        text/plain: { schema: { type: string } }
    StoreFull:
      description: '`blockStoreFull`.'
      content:
        text/plain: { schema: { type: string } }
    TooLarge:
      description: The body, or what would be stored or returned, is larger than the server allows.
      content:
        text/plain:
          schema:
            type: string
    NotJson:
      description: The body is not JSON, or is compressed with something other than gzip or deflate.
      content:
        text/plain:
          schema:
            type: string
    BadRequest:
      description: The request is invalid, or does not fit the stored value; nothing was done.
      content:
        text/plain:
          schema:
            type: string
    Unavailable:
      description: |
        No majority, or this server is crashed. The text begins with a stable word: after `noLeader`, `overloaded` and
        `levelTooLow` nothing was done; after `timedOut` a write may still take effect; after `isCrashed` and the others
        the text says whether it may.
      content:
        text/plain:
          schema:
            type: string
    BlocksUnavailable:
      description: |
        The text begins with a stable word. `isCrashed`, `stopped`: ask another server. `blockUnavailable`: a server that
        may have the block, or could take it, does not answer. `overloaded`: try again later. Nothing was done.
      content:
        text/plain:
          schema:
            type: string
  schemas:
    TokenDigest:
      description: The SHA-256 of a token.
      type: string
      pattern: '^[0-9a-f]{64}$'
    Session:
      type: object
      required: [clientId]
      properties:
        clientId:
          type: string
          description: For the requests of this session.
    ListOfStrings:
      type: array
      items:
        type: string
    Put:
      type: object
      required: [type, value]
      properties:
        type:
          type: string
          enum: [PUT]
        value:
          $ref: '#/components/schemas/ListOfStrings'
    Append:
      type: object
      required: [type, value]
      properties:
        type:
          type: string
          enum: [APPEND]
        value:
          oneOf:
            - type: string
            - type: array
              minItems: 1
              items:
                type: string
    KeyPage:
      type: object
      required: [keys, next]
      properties:
        keys:
          type: array
          items:
            type: string
        next:
          type: string
          nullable: true
          description: The `after` of the next page; null when no more keys follow.
    Revision:
      type: integer
      format: int64
      minimum: 0
      description: Rises with every change. Always below 2^53.
    TimeoutMs:
      type: integer
      minimum: 1
      maximum: 600000
      default: 10000
      description: How long to wait for a leader and a majority, in milliseconds.
    HashList:
      description: |
        Usually a list of strings. Numbers, booleans and nested lists are kept too, and the other types of XML-RPC are
        objects with one member, `base64`, `i8`, `double` or `struct`. A deleted file usually has `["0"]`.
    Record:
      type: object
      required: [name, revision]
      description: A file has `hashlist`, a key has `value`, and a name that does not exist has `removed`.
      properties:
        name:
          type: string
        revision:
          $ref: '#/components/schemas/Revision'
        version:
          type: integer
        hashlist:
          $ref: '#/components/schemas/HashList'
        value:
          description: Any JSON.
        ttl_ms:
          type: integer
          description: The time to live that the key was written with.
        created: { $ref: '#/components/schemas/Revision' }
        lease: { $ref: '#/components/schemas/LeaseId' }
        encoding: { type: string, enum: [base64], description: The value is the Base64 of bytes. }
        time: { type: string, description: Only at `/versions`. }
        author:
          description: Only at `/versions`, and in a feed of every change.
          type: object
          required: [kind, name]
          properties:
            kind: { type: string, enum: [token, certificate, unnamed-token, anonymous, expiry] }
            name: { type: string }
        note: { type: string, description: What the client has sent as the header `SurfStore-Note`. }
        removed:
          type: boolean
          enum: [true]
    Step:
      type: object
      additionalProperties: false
      description: |
        Names either a `file` or a `key`, and has at most one action: `hashlist`, `value`, `restore`, `delete` or `renew`.
        Without an action it only checks its condition.
      properties:
        file:
          type: string
        key:
          type: string
        ifRevision:
          type: integer
          format: int64
          minimum: 0
          description: The name must have this revision; with 0 it must be absent, or be a deleted file.
        hashlist:
          $ref: '#/components/schemas/HashList'
        version:
          type: integer
          minimum: 1
          description: With `hashlist`, a second condition, as in `updatefile`.
        value:
          description: Any JSON.
        ttl_ms:
          type: integer
          minimum: 1000
          maximum: 86400000
          description: With `value`, the key's time to live.
        delete:
          type: boolean
          enum: [true]
        restore: { $ref: '#/components/schemas/Revision' }
        lease: { $ref: '#/components/schemas/LeaseId' }
        encoding: { type: string, enum: [base64], description: The value is the Base64 of bytes. }
        binary_name: { type: boolean, enum: [true], description: Allows a key that is not valid UTF-8. }
        renew:
          type: boolean
          enum: [true]
          description: Restarts the key's time to live. Needs `ifRevision`.
    Steps: { type: array, minItems: 1, maxItems: 10000, items: { $ref: '#/components/schemas/Step' } }
    UnchangedPrefix:
      type: object
      required: [prefix, since]
      additionalProperties: false
      description: The condition that no permanent key with the prefix has changed after that revision.
      properties:
        prefix: { type: string }
        since: { $ref: '#/components/schemas/Revision' }
    Request:
      description: Instead of `Idempotency-Key`, a name for this request, or `{clientId, sequence}`.
    NewTokens:
      type: array
      minItems: 1
      maxItems: 200
      items:
        additionalProperties: false
        type: object
        required: [digest, name, permissions]
        properties:
          digest: { $ref: '#/components/schemas/TokenDigest' }
          name: { type: string, maxLength: 64 }
          permissions: { type: string, maxLength: 4096, example: write }
          expires_at: { type: integer, format: int64, minimum: 0, description: In milliseconds since 1970. }
    TokenDigests:
      { type: array, minItems: 1, maxItems: 200, items: { $ref: '#/components/schemas/TokenDigest' } }
    Moment:
      description: A revision, or a time in ISO 8601 with its zone. Needs history (docs/reference/history.md).
      oneOf: [{ type: integer }, { type: string }]
    LeaseId: { type: string, description: A number of up to 63 bits. }
    Lease:
      type: object
      required: [id, ttl_ms]
      properties:
        id: { $ref: '#/components/schemas/LeaseId' }
        ttl_ms: { type: integer }
        left_ms: { type: integer }
        key_count: { type: integer }
        keys: { $ref: '#/components/schemas/ListOfStrings' }
    Message:
      type: object
      required: [type]
      properties:
        type:
          type: string
          enum: [get, put, append, delete, openSession, list]
          description: |
            All but `get` and `put` are additions of ours. `append` adds the value as one item to a list, `delete` removes the
            key, `openSession` opens a session and needs no payload, `list` gives a page of the keys as `GET /keys` does.
        payload:
          type: object
          description: Required for all but `openSession`; with a key for all but `list`.
          properties:
            key:
              type: string
              minLength: 1
            value:
              description: Any JSON value, nested at most 100 deep; for `put` and `append`.
            prefix:
              type: string
              description: For `list`, as `after` and `limit`.
            after:
              type: string
              nullable: true
            limit:
              type: integer
              minimum: 1
              maximum: 10000
              default: 1000
        timeout_ms:
          type: integer
          minimum: 1
          maximum: 600000
          default: 10000
        request:
          description: Makes a write safe to send again, as the header Idempotency-Key does. Where both are sent, they must agree.
          oneOf:
            - type: string
            - type: object
              required: [clientId, sequence]
              properties:
                clientId:
                  type: string
                sequence:
                  type: integer
                  minimum: 1
    Reply:
      oneOf:
        - $ref: '#/components/schemas/Success'
        - $ref: '#/components/schemas/Fail'
        - $ref: '#/components/schemas/Redirect'
    Success:
      type: object
      required: [code]
      properties:
        code:
          type: string
          enum: [success]
        payload:
          description: After a `get`, the value; after an `openSession`, the session; after a `list`, the page.
          oneOf:
            - type: object
              required: [key, value]
              properties:
                key:
                  type: string
                encoding: { type: string, enum: [base64], description: The value is the Base64 of bytes. }
                value: {}
            - $ref: '#/components/schemas/Session'
            - $ref: '#/components/schemas/KeyPage'
    Fail:
      type: object
      required: [code, payload]
      properties:
        code:
          type: string
          enum: [fail]
        payload:
          type: object
          required: [message, error, outcome]
          properties:
            message:
              type: string
            key:
              type: string
              description: After a `get` or a `delete`.
            error:
              type: string
              description: A stable word; `notFound`, `invalid`, `internal`, or that of a fault.
            outcome:
              type: string
              enum: [notDone, unknown]
              description: Whether the operation may have had an effect, or still may.
    Redirect:
      type: object
      required: [code, payload]
      properties:
        code:
          type: string
          enum: [redirect]
        payload:
          type: object
          required: [message, leader]
          properties:
            message:
              type: string
            leader:
              type: object
              required: [id, host, port]
              properties:
                id:
                  type: integer
                host:
                  type: string
                port:
                  type: integer
    Status:
      type: object
      description: |
        Beside these, for each other server, `partner_node_status_server_HOST:PORT` (0 not reachable, 2 reachable), and on
        the leader `next_node_idx_server_HOST:PORT` and `match_idx_server_HOST:PORT`.
      required:
        - version
        - revision
        - self
        - state
        - leader
        - partner_nodes_count
        - readonly_nodes_count
        - log_len
        - last_applied
        - commit_idx
        - raft_term
        - next_node_idx_count
        - match_idx_count
        - leader_commit_idx
        - uptime
        - self_code_version
        - enabled_code_version
        - id
        - role
        - lifecycle
        - crashed
        - voted_for
        - last_log_idx
        - snapshot_idx
        - waiting_calls
        - unreachable_from
        - cluster
        - standing
        - learners
        - configuration_idx
        - members
        - estranged
        - files
        - keys
        - sessions
        - state_bytes
        - state_bytes_max
        - explanation
      properties:
        version:
          type: string
        revision:
          type: string
        self:
          type: string
          description: HOST:PORT of this server.
        state:
          type: integer
          enum: [0, 1, 2]
          description: 0 follower, 1 candidate, 2 leader.
        leader:
          type: string
          nullable: true
          description: HOST:PORT of the leader as far as this server knows.
        partner_nodes_count:
          type: integer
        readonly_nodes_count:
          type: integer
          enum: [0]
        log_len:
          type: integer
          description: Entries kept; those that a snapshot replaced are not counted.
        last_applied:
          type: integer
        commit_idx:
          type: integer
        raft_term:
          type: integer
        next_node_idx_count:
          type: integer
        match_idx_count:
          type: integer
        leader_commit_idx:
          type: integer
          description: The leader's commit index as far as this server can follow it; on a follower the same as commit_idx.
        uptime:
          type: integer
          description: Seconds.
        self_code_version:
          type: integer
        enabled_code_version:
          type: integer
        id:
          type: integer
        role:
          type: string
          enum: [follower, preCandidate, candidate, leader]
        lifecycle:
          type: string
          enum: [starting, running, crashed, restoring, failed, replaced, stopped]
        crashed:
          type: boolean
        voted_for:
          type: integer
          nullable: true
        last_log_idx:
          type: integer
        snapshot_idx:
          type: integer
        waiting_calls:
          type: integer
        unreachable_from:
          type: array
          items:
            type: integer
        files:
          type: integer
        keys:
          type: integer
        sessions:
          type: integer
        cluster:
          type: string
          nullable: true
          description: The id of the cluster; null without a data directory, and until the cluster is founded.
        standing:
          type: string
          nullable: true
          enum: [founder, learner, voter, null]
          description: The standing of this server's data directory in the cluster; null without one. A learner neither votes nor counts.
        learners:
          type: array
          description: The servers whose directories are learners; known to the leader only.
          items:
            type: integer
        configuration_idx:
          type: integer
          description: The log index of the newest configuration on this server, committed or not; 0 if the cluster has none, and its cluster file counts.
        members:
          type: array
          description: The members in that configuration, by ascending id. Ids may have gaps.
          items:
            type: object
            required: [id, state, address, directory]
            properties:
              id:
                type: integer
              state:
                type: string
                enum: [voter, learner, vacant]
                description: A vacant voter slot names no data directory, and counts like a voter that is down.
              address:
                type: string
                description: The address in the configuration, else that in this server's cluster file; empty if neither has one.
              directory:
                type: string
                description: The id of the data directory that may vote for this member; empty if there is none.
        estranged:
          type: array
          description: The servers that this one refuses, and why.
          items:
            type: object
            required: [id, reason]
            properties:
              id:
                type: integer
              reason:
                type: string
        state_bytes:
          type: integer
          description: Approximate memory taken by files and keys.
        state_bytes_max:
          type: integer
          description: The limit while this server leads; writes beyond it are refused as overloaded.
        explanation:
          type: string
          description: For people; which server leads, and whether there can be several.
      additionalProperties: true
