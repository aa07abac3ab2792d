# In a clone, or in the directory of the installed package:
#   docker build --file deploy/Dockerfile --tag envelopedb:2.0.0 .

FROM node:26-bookworm-slim AS build
WORKDIR /build
COPY . .
# A release brings dist. A clone, or a package from a git URL that has never run, builds it. The last command of the program
# fills V8's code cache for this Node.
RUN set -e; \
    [ ! -d src ] || { rm -rf dist; node entry/cli.js --version; }; \
    npm pkg delete devDependencies; \
    npm install --ignore-scripts --no-audit --no-fund; \
    node dist/src/cli/main.js config server >/dev/null; \
    mkdir image; \
    mv dist node_modules package.json LICENSE image; \
    chmod -R a+rX image; \
    chmod a+x image/dist/src/cli/main.js

FROM node:26-bookworm-slim
COPY --from=build /build/image /opt/envelopedb
RUN ln -s /opt/envelopedb/dist/src/cli/main.js /usr/local/bin/envelopedb
# A new Docker volume takes the owner of this directory.
RUN install -d -o 1000 -g 1000 /data
# The base image's user "node". Kubernetes can check runAsNonRoot only against a number.
USER 1000:1000
WORKDIR /data
VOLUME /data
ENV ENVELOPEDB_DATA=/data
EXPOSE 9001 9101 10001
# No shell in between: the node is process 1, and handles SIGTERM itself.
ENTRYPOINT ["envelopedb"]
CMD ["--help"]
