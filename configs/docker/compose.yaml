# Three ssmr nodes on one machine. See docs/guides/deployment.md.
#   docker compose -f configs/docker/compose.yaml up --build --wait
name: ssmr

x-node: &node
  image: ssmr
  pull_policy: never          # the service "certs" builds the image
  restart: unless-stopped
  stop_grace_period: 30s      # longer than timing.drain
  mem_limit: 2g               # limits.memory defaults to half of this
  # The nodes must not depend on each other, because none is healthy until the others run.
  depends_on:
    certs:
      condition: service_completed_successfully
  environment:
    SSMR_DATA_DIR: /var/lib/ssmr/data
    SSMR_LISTEN: ":5433"
    SSMR_HTTP_LISTEN: ":8433"
    SSMR_CLUSTER_LISTEN: ":5441"
    SSMR_CLUSTER_NODES: n1=n1:5441,n2=n2:5441,n3=n3:5441
    SSMR_TLS_DIR: /etc/ssmr/certs
    SSMR_PASSWORD_FILE: /etc/ssmr/certs/password
    SSMR_ACCESS: hostssl all all all scram-sha-256
  healthcheck:
    test: [CMD, curl, --fail, --silent, --cacert, /etc/ssmr/certs/ca.crt, "https://localhost:8433/readyz"]
    interval: 5s
    timeout: 5s
    start_period: 1m

services:
  # Creates the certificates and the first password if they are missing, and exits. The authority's key stays in the volume "ca".
  certs:
    image: ssmr
    build: ../..
    pull_policy: build
    entrypoint: [sh, -ec]
    command:
      - |
        test -e certs/ca.crt || ssmr-server cert ca
        for node in n1 n2 n3; do
          test -e certs/$$node.crt || ssmr-server cert node $$node
        done
        cp certs/ca.crt certs/n?.crt certs/n?.key /etc/ssmr/certs
        umask 077
        test -s /etc/ssmr/certs/password || od -An -N16 -tx1 /dev/urandom | tr -d " " >/etc/ssmr/certs/password
    volumes: ["ca:/var/lib/ssmr", "certs:/etc/ssmr/certs"]

  n1:
    <<: *node
    command: [--node=n1]
    ports: ["127.0.0.1:5433:5433", "127.0.0.1:8433:8433"]
    volumes: ["n1:/var/lib/ssmr", "certs:/etc/ssmr/certs:ro"]

  n2:
    <<: *node
    command: [--node=n2]
    ports: ["127.0.0.1:5434:5433", "127.0.0.1:8434:8433"]
    volumes: ["n2:/var/lib/ssmr", "certs:/etc/ssmr/certs:ro"]

  n3:
    <<: *node
    command: [--node=n3]
    ports: ["127.0.0.1:5435:5433", "127.0.0.1:8435:8433"]
    volumes: ["n3:/var/lib/ssmr", "certs:/etc/ssmr/certs:ro"]

volumes:
  ca:
  certs:
  n1:
  n2:
  n3:
