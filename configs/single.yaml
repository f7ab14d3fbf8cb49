# One node by itself. Every key is optional; what stands here are the defaults.
# Start with: ssmr-server --config configs/single.yaml
# A flag (--data-dir) goes before an environment variable (SSMR_DATA_DIR), and
# that before this file.

node: n1
data-dir: ./ssmr-data
listen: 127.0.0.1:5433        # PostgreSQL protocol
partitions: 4                 # only read when the database is new, as is:
groups: 0                     # Raft groups that they share; 0: as few as can be
isolation: read committed     # or serializable, if your applications retry transactions after 40001

access:                       # who may enter, as in pg_hba.conf; the first rule that fits decides
  - host all all localhost trust
  - host all all all scram-sha-256

log:
  format: text                # or json
  level: info                 # debug, info, warn, error

limits:
  memory: 50%                 # of what the machine, or the process's cgroup, has; or a size
  connections: 1000
  message: 64MiB              # largest message of a client
  sort-memory: 64MiB          # for one sort, grouping or join; beyond it they go to disk
  temporary-files: 16GiB      # disk for that; one client gets half at most
  transaction: 512MiB         # for what one transaction has read and written
  location-cache: 64MiB       # for object locations that the node remembers
  snapshot-age: 4h            # how long READ ONLY transactions may read one state

storage:
  cache: 128MiB               # blocks read from disk
  memtable: 32MiB             # writes before they go to a table file
  compare-interval: 10m       # pause between background comparisons of the replicas

timing:
  heartbeat: 700ms            # silence after which a follower starts an election
  leader-wait: 10s            # how long a statement waits for a leader, as it does without a majority
  drain: 10s                  # for running statements after SIGTERM

plugins:                      # placement policies that are programs (CREATE POLICY)
  dir: ""                     # their folder; empty: "plugins" beside the data folder
  start: boot                 # or use: when they are needed first
  env: []                     # variables of the server's environment that they get
  call-timeout: 50ms          # then the table's fall-back places the objects
  start-timeout: 10s
  health-interval: 1s
  log-lines: 50               # of one policy that are logged in a second
  sha256: {}                  # checksums of programs: {geo-policy: 5e88...}
  options: {}                 # policies' own options: {geo: {map: "..."}}
