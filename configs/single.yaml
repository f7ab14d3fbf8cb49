# A single node. Every setting is optional, and the values shown are the defaults.
#   ssmr-server --config configs/single.yaml
# Flags (--data-dir) override environment variables (SSMR_DATA_DIR), which override this file.
# docs/reference/settings.md lists all settings.

node: n1
data-dir: ./ssmr-data
listen: 127.0.0.1:5433        # for PostgreSQL clients
# http-listen: 127.0.0.1:8433 # for metrics, probes and the console; if set, the port must be free
isolation: read committed     # use serializable if your applications retry after error 40001

# These two describe a new database. An existing one rejects values that contradict it.
# partitions: 4
raft-groups: 0                # 0 selects the minimum for the number of nodes

password-file: ""             # holds the first password of postgres, and removes the default trust rule
# access:                     # authentication rules as in pg_hba.conf; the first match applies
#   - host all all localhost trust
#   - host all all all scram-sha-256

log:
  format: text                # text or json
  level: info                 # debug, info, warn or error
  min-duration-statement: off # or a duration; logs slower statements with what they waited for

limits:
  memory: 50%                 # a size, or a percentage of the memory of the machine or cgroup
  connections: 1000
  message: 64MiB              # maximum size of a message from a client
  sort-memory: 64MiB          # per sort, aggregation or join; larger ones spill to disk
  temporary-files: 16GiB      # disk space for spilled data; one session may use at most half
  transaction: 512MiB         # for the read set and the writes of one transaction
  transfer-rate: 64MiB        # bytes per second that this node sends to new replicas
  location-cache: 64MiB       # cache of object locations
  snapshot-age: 4h            # how long a transaction or cursor may use its snapshot

storage:
  cache: auto                 # block cache; a sixteenth of limits.memory
  memtable: auto              # buffers writes until they are flushed to a table file
  reserve: auto               # free disk space below which writes are rejected
  compare-interval: 10m       # pause between background comparisons of the replicas

timing:
  heartbeat: 700ms            # a follower starts an election after this long without a heartbeat
  leader-wait: 10s            # how long a statement waits for a Raft leader before it fails
  drain: 10s                  # how long open transactions may continue after SIGTERM

plugins:                      # placement plugins; see CREATE PLACEMENT POLICY
  dir: ""                     # if empty, "plugins" next to the data directory
  start: boot                 # boot (with the server) or use (on first use)
  env: []                     # names of environment variables to pass on to plugins
  call-timeout: 50ms          # after a timeout, the table's fallback policy places the objects
  start-timeout: 10s
  health-interval: 1s
  log-lines: 50               # maximum per plugin and second
  sha256: {}                  # expected checksums by file name: {geo-policy: 5e88...}
  options: {}                 # options by policy name: {geo: {map: "..."}}
