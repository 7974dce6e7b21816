# From the root of the sources:
#   docker build -f packaging/Dockerfile -t surfstore .
# On each machine, with a copy of the folder "servers" of surfstore setup that belongs to the user id 1000:
#   docker run --init -v ./servers:/etc/surfstore:ro -v data0:/var/lib/surfstore -p 9001:9001 surfstore \
#     server /etc/surfstore 0 --data-dir /var/lib/surfstore

FROM node:24-bookworm-slim AS build
WORKDIR /opt/surfstore
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts
COPY tsconfig.json tsconfig.build.json ./
COPY scripts scripts
COPY chaos chaos
COPY lab lab
COPY src src
RUN npm run build && npm prune --omit=dev --ignore-scripts

FROM node:24-bookworm-slim
COPY --from=build /opt/surfstore/package.json /opt/surfstore/
COPY --from=build /opt/surfstore/node_modules /opt/surfstore/node_modules
COPY --from=build /opt/surfstore/dist /opt/surfstore/dist
COPY LICENSE /opt/surfstore/
RUN ln -s /opt/surfstore/dist/src/cli/main.js /usr/local/bin/surfstore \
  && install -d -o node -g node -m 0700 /etc/surfstore /etc/surfstore-servers /var/lib/surfstore /var/backups/surfstore
USER node
VOLUME /var/lib/surfstore
ENTRYPOINT ["surfstore"]
CMD ["--help"]
