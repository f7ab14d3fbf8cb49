# /etc/ssmr/ssmr.yaml for a cluster of three machines. Only "node" differs between them.
node: n1
data-dir: /var/lib/ssmr/data
listen: ":5433"
http-listen: ":8433"

cluster:
  listen: ":5441"
  nodes:
    - {name: n1, address: "db1.example.com:5441"}
    - {name: n2, address: "db2.example.com:5441"}
    - {name: n3, address: "db3.example.com:5441"}

tls:
  dir: /etc/ssmr/certs

# The superuser postgres gets this password if it has none.
password-file: /etc/ssmr/password
access:
  - hostssl all all all scram-sha-256
