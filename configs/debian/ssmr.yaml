# A single node that listens on loopback. "ssmr-server --help" lists the settings.
# For a cluster, start from /usr/share/doc/ssmr/examples/cluster.yaml.
data-dir: /var/lib/ssmr/data

# The superuser postgres gets this password if it has none.
password-file: /etc/ssmr/password
access:
  - host all all all scram-sha-256
