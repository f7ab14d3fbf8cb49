# A single node that listens on loopback. "ssmr-server --help" lists the settings.
# For a cluster, start from /usr/share/doc/ssmr/examples/cluster.yaml.
data-dir: /var/lib/ssmr/data

access:
  # This rule makes every user of the machine a superuser. Delete it after you have set the first password.
  - host all all localhost trust
  - host all all all       scram-sha-256
