# Strata's two images, built from source. packages/README.md describes them.
#   docker build -t strata-emulator .           the emulator
#   docker build -t strata --target machine .   one machine of a cluster
# The file has no BuildKit syntax, because Testcontainers builds with Docker's older builder.
ARG BASE=debian:bookworm-slim
ARG MICROMAMBA=mambaorg/micromamba:2

FROM $MICROMAMBA AS micromamba

FROM $BASE AS build
WORKDIR /src
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ca-certificates git
# Behind a proxy with a CA of its own, this names a file with that CA for micromamba and npm.
ARG NODE_EXTRA_CA_CERTS
COPY --from=micromamba /bin/micromamba /usr/local/bin/
COPY tools/toolchain tools/
RUN MAMBA_SSL_VERIFY=${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt} tools/toolchain /opt/toolchain
ENV PATH=/opt/toolchain/bin:$PATH
COPY tools/need tools/packages.txt tools/
RUN tools/need build node package
COPY console/web/package.json console/web/package-lock.json console/web/.npmrc console/web/
RUN cd console/web && npm ci --omit dev && cp package-lock.json node_modules/installed.json
COPY . .
RUN console/web/build && cmake --preset release && cmake --build --preset release --target programs \
    && mkdir /packages && packages/build build/release /packages && rm -r build
# The emulator takes the packages' files without debugging information, manual and service.
WORKDIR /emulator
RUN for package in /packages/*.deb; do dpkg-deb --extract "$package" . || exit; done \
    && dpkg-deb --field /packages/strata-*.deb Depends >/libraries.txt \
    && (cd usr/lib/strata/* && xargs strip <programs.txt) \
    && rm -r usr/lib/systemd usr/lib/*.d usr/share/doc/strata usr/share/man \
    && install -m 755 /src/packages/emulator/gcloud usr/bin/

FROM $BASE AS installed
COPY --from=build /packages /packages
# The base image leaves out /usr/share/doc, where Strata has the notices of other people's code.
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      -o 'DPkg::Options::=--path-include=/usr/share/doc/strata-*' \
      tini curl jq openssl systemd-standalone-sysusers systemd-standalone-tmpfiles \
      /packages/*.deb \
    && apt-get clean && rm -r /packages /var/lib/apt/lists/*
# The Helm chart runs this script, which needs curl, jq and openssl.
COPY packages/helm/strata-kubernetes /usr/bin/

# A copy of the result, so that no layer holds the package files.
FROM scratch AS machine
COPY --from=installed / /
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin STRATA_DIR=/var/lib/strata
USER strata
WORKDIR /var/lib/strata
VOLUME /var/lib/strata
# The first process inherits the tasks of a clusteragent that died, and tini reaps them.
ENTRYPOINT ["tini", "--", "strata", "machine-init"]

FROM $BASE AS emulator
COPY --from=build /libraries.txt /tmp/
# The list is the package's Depends, so it also brings tzdata for SQL's time zones.
# Health checks that were written for Google's image call curl.
# Harnesses run `/bin/sh -c "gcloud ..."`. Debian's sh would stay the first process and ignore
# SIGTERM, whereas bash replaces itself with its last command.
RUN apt-get update && DEBIAN_FRONTEND=noninteractive \
      apt-get satisfy -y --no-install-recommends "$(cat /tmp/libraries.txt)" curl \
    && apt-get clean && rm -r /tmp/libraries.txt /var/lib/apt/lists/* \
    && ln -sf bash /bin/sh \
    && useradd --uid 10001 --user-group --home-dir /data strata && install -d -m 1777 /data
COPY --from=build /emulator/usr /usr
USER 10001:10001
WORKDIR /data
# Datastore, Bigtable and the console
EXPOSE 8081 8086 8090
HEALTHCHECK --interval=5s --timeout=10s --start-period=60s CMD ["strata", "emulator", "--health-check"]
# There is no ENTRYPOINT, because harnesses give a whole command line.
CMD ["strata", "emulator", "--host", "0.0.0.0"]
