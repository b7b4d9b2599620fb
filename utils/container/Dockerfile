# From the top of the source tree:
#
#   docker build -f utils/container/Dockerfile -t kula .
#   docker run -p 127.0.0.1:6379:6379 kula --requirepass PASSWORD
#
# Add `--build-arg BUILD=profiled` for a profile-guided build.
#
# Arguments of `docker run` go to kula-server, unless the first names another
# program. The data directory is /data, which user 10001 must be able to write.

# Both stages must have the same Debian release. Trixie is 13.
FROM gcc:16-trixie AS build
WORKDIR /kula
# A layer of their own keeps the packages when the sources change.
COPY deps/install deps/table deps/
RUN deps/install --yes --group build,deb
ARG BUILD=all
RUN [ "$BUILD" != profiled ] || { apt-get update \
    && apt-get install -y --no-install-recommends python3 openssl; }
COPY . .
RUN autoreconf -fi && ./configure && make -j"$(nproc)" "$BUILD" && make deb

FROM debian:13-slim
COPY --from=build /kula/kula_*.deb /tmp/
COPY --from=build /kula/utils/container/kula-entrypoint /usr/local/bin/
# The Helm chart's scripts need curl and jq, and its test needs redis-cli.
RUN useradd --uid 10001 --user-group --no-create-home kula \
    && install -d -o kula -g kula /data \
    && apt-get update \
    && apt-get install -y --no-install-recommends /tmp/kula_*.deb \
        curl jq redis-tools \
    && rm -rf /tmp/kula_*.deb /var/lib/apt/lists/*
# For command lines and health checks that were written for other images.
RUN ln -s /usr/bin/kula-server /usr/local/bin/redis-server \
    && ln -s /usr/bin/kula-server /usr/local/bin/valkey-server \
    && ln -s /usr/bin/redis-cli /usr/local/bin/valkey-cli \
    && ln -s /usr/bin/redis-benchmark /usr/local/bin/valkey-benchmark
USER 10001:10001
WORKDIR /data
VOLUME /data
# Clients, cluster clients, the admin port, role-port, other nodes, Sentinel.
EXPOSE 6379 7379 8379 9379 16379 26379
ENTRYPOINT ["kula-entrypoint"]
