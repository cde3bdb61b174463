# decant as a container image: the importer pod's worker, the command line, and the companions that CDI's importer image has.
#
#   docker build -t decant .        or: buildah build -t decant .
#
# BASE is the official Node.js image on Debian 13 or later, or any such Debian that has Node.js and npm in /usr/local.
# A machine behind a mirror or a proxy hands its settings in as secrets, which stay in no layer:
# `--secret id=apt,src=…` (apt.conf), `--secret id=npmrc,src=…`, `--secret id=ca,src=…` (certificates, PEM).
# `--build-arg GOPROXY=…` names a mirror of Go's module proxy.
ARG BASE=docker.io/library/node:26-trixie-slim

# The decoders of the system are faster than the portable ones, and give the same bytes. 107 is qemu's user and group.
FROM ${BASE} AS runtime
RUN --mount=type=secret,id=apt --mount=type=secret,id=ca \
    if [ -e /run/secrets/apt ]; then export APT_CONFIG=/run/secrets/apt; fi; \
    apt-get update -q && \
    DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends \
      ca-certificates libatomic1 libbz2-1.0 libdeflate0 libisal2 liblz4-1 liblzma5 libzstd1 && \
    apt-get clean && rm -rf /var/lib/apt/lists/* /var/cache/debconf/*-old /var/log/* && \
    groupadd --gid 107 qemu && \
    useradd --uid 107 --gid 107 --home-dir / --no-create-home --shell /usr/sbin/nologin qemu

# The build tools.
FROM runtime AS tools
RUN --mount=type=secret,id=apt --mount=type=secret,id=ca \
    if [ -e /run/secrets/apt ]; then export APT_CONFIG=/run/secrets/apt; fi; \
    apt-get update -q && \
    DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
      gcc golang-go libc6-dev libdeflate-tools patchelf && \
    apt-get clean && rm -rf /var/lib/apt/lists/*
WORKDIR /usr/lib/decant

# The packages, without their scripts: only one has to be compiled, and node-gyp would need Python, make and a download for that.
FROM tools AS packages
COPY package.json package-lock.json ./
RUN --mount=type=secret,id=npmrc --mount=type=secret,id=ca \
    export NPM_CONFIG_USERCONFIG=/run/secrets/npmrc; \
    if [ -e /run/secrets/ca ]; then export NODE_EXTRA_CA_CERTS=/run/secrets/ca; fi; \
    npm ci --ignore-scripts --no-audit --no-fund --loglevel=error && \
    cd node_modules/@ronomon/direct-io && \
    gcc -shared -fPIC -O2 -I/usr/local/include/node -DNODE_GYP_MODULE_NAME=binding -o binding.node binding.c && \
    node -e 'require("koffi"); require("@ronomon/direct-io")'

# Statically linked, because they are copied into images that hold nothing else. Debian's go fetches the toolchain that go.mod names.
FROM tools AS companions
ARG GOPROXY=https://proxy.golang.org
COPY companions ./
RUN --mount=type=secret,id=ca \
    if [ -e /run/secrets/ca ]; then export SSL_CERT_FILE=/run/secrets/ca; fi; \
    export CGO_ENABLED=0 GOTOOLCHAIN=auto GOPATH=/tmp/go GOCACHE=/tmp/go/cache && \
    build='-modcacherw -buildvcs=false -trimpath' && \
    go build -C image-server $build -ldflags="-s -w" -o /out/cdi-containerimage-server . && \
    go build -C env-extractor $build -ldflags="-s -w" -o /out/cdi-env-extractor . && rm -rf /tmp/go

# Removes development packages, declarations, source maps, packages' tests and docs, and other runtimes' addons.
FROM packages AS build
COPY . ./
RUN npm run -s build && \
    node -e 'for (const [folder, { dev }] of Object.entries(require("./package-lock.json").packages)) \
      if (dev) fs.rmSync(folder, { recursive: true, force: true });' && \
    find node_modules -type f -regex '.*\.\(map\|bare\|d\.[cm]?ts\)' -delete && \
    rm -rf .ci scripts cmd controller formats importer companions dist/types tsconfig*.json package-lock.json node_modules/.bin node_modules/.cache && \
    rm -rf node_modules/[a-z]*/test node_modules/[a-z]*/doc node_modules/[a-z]*/docs node_modules/*/CHANGELOG.md node_modules/@koromix/*/musl_* && \
    chmod -R a+rX /usr/lib/decant

# The standalone archive, for `.ci/release archive`.
FROM build AS pack
COPY .ci/archive /opt/archive
RUN /opt/archive/pack

FROM scratch AS archive
COPY --from=pack /out /

FROM runtime
LABEL org.opencontainers.image.title="decant" \
      org.opencontainers.image.description="Converts virtual-machine images to raw disks" \
      org.opencontainers.image.version="0.19.0" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=companions /out/ /usr/bin/
COPY --from=build /usr/lib/decant /usr/lib/decant
# Node.js keeps compiled programs for each user, in a folder that nobody can write at run time. What runs here fills it: a
# conversion with worker threads, an import, and the servers' packages.
RUN for name in decant cdi-importer cdi-image-size-detection cdi-source-update-poller; do ln -s ../lib/decant/bin/decant /usr/bin/$name; done && \
    cd /usr/lib/decant && install -d -o 107 -g 107 node_modules/.cache/decant /tmp/warm && \
    as_107="setpriv --reuid 107 --regid 107 --clear-groups" && \
    $as_107 decant convert --progress none --threads 2 - null: < images/qcow2/two-partitions.qcow2 && \
    $as_107 env IMPORTER_SOURCE=none IMPORTER_CONTENTTYPE=kubevirt IMPORTER_IMAGE_SIZE=1Mi PREALLOCATION=false \
      DECANT_METRICS_PORT=0 DECANT_DATA_DIR=/tmp/warm DECANT_TERMINATION_LOG=/tmp/warm/log cdi-importer && \
    for command in controller upload-proxy; do $as_107 decant $command --help > /dev/null || exit; done && \
    chown -R 0:0 node_modules/.cache && chmod -R a+rX,go-w node_modules/.cache && rm -rf images docs deploy ./*.md /tmp/warm && \
    rm -rf /usr/local/include/node /usr/local/lib/node_modules /usr/local/bin/npm /usr/local/bin/npx
USER 107:107
ENTRYPOINT ["/usr/bin/cdi-importer", "-alsologtostderr"]
CMD []
