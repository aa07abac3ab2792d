# In a clone, or in the directory of the installed package:
#   docker build --file deploy/Dockerfile --tag envelopedb:2.0.0 .

FROM node:26-bookworm-slim AS build
WORKDIR /build
COPY . .
# A clone is built. A release brings dist. A package from a git URL whose scripts were blocked makes it at its first run, and
# lacks the AWS SDK and the Kafka client. The last command of the program fills V8's code cache for this Node.
RUN set -e; \
    if [ -f package-lock.json ]; then \
      npm ci --ignore-scripts --no-audit --no-fund; \
      npm run build; \
      node scripts/release_manifest.mjs; \
      npm prune --omit=dev --ignore-scripts --no-audit --no-fund; \
    else \
      for name in @aws-sdk/client-s3 @platformatic/kafka; do \
        [ -d dist/bundles ] || npm pkg set "dependencies.$name=$(node -p "require('./package.json').devDependencies['$name']")"; \
      done; \
      npm pkg delete devDependencies; \
      npm install --ignore-scripts --no-audit --no-fund; \
      [ -f dist/stamp ] || node entry/cli.js --version; \
    fi; \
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
