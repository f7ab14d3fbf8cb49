# Builds an image of ssmr-server. See docs/guides/deployment.md.
# To use a release's binary, pass its unpacked archive with --build-context build=DIRECTORY. That replaces the first stage.
FROM docker.io/library/golang:1.26-bookworm AS build
WORKDIR /src
COPY go.mod go.sum ./
COPY plugins/placement/go.mod plugins/placement/
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags=-w -o /ssmr-server ./server/ssmr-server

FROM docker.io/library/debian:bookworm-slim
# psql is for administration, curl runs health checks, and ca-certificates verifies backup destinations.
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates curl postgresql-client \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --uid 10001 --user-group --home-dir /var/lib/ssmr ssmr \
 && install -d -o ssmr -g ssmr /var/lib/ssmr /etc/ssmr/certs
COPY --from=build /ssmr-server /usr/local/bin/ssmr-server
COPY LICENSE THIRD_PARTY_NOTICES /usr/share/doc/ssmr/
USER 10001:10001
WORKDIR /var/lib/ssmr
VOLUME /var/lib/ssmr
# PostgreSQL clients, other nodes, and HTTP.
EXPOSE 5433 5441 8433
# Mount the first password here. Every client then needs a password, even if arguments replace CMD.
ENV SSMR_PASSWORD_FILE=/etc/ssmr/secret/password
ENTRYPOINT ["ssmr-server"]
# A single node. These are not environment variables, because those would override a configuration file.
CMD ["--data-dir=/var/lib/ssmr/data", "--listen=:5433", "--http-listen=:8433"]
