# Node n1 of a three-node cluster on one machine. Start the nodes in any order:
#   ssmr-server --config configs/cluster-n1.yaml
#   ssmr-server --config configs/cluster-n2.yaml
#   ssmr-server --config configs/cluster-n3.yaml
# The cluster forms automatically once the nodes can reach each other.
# It stays available as long as two of them are running.

node: n1
data-dir: ./ssmr-data-n1
listen: 127.0.0.1:5433        # for PostgreSQL clients
http-listen: 127.0.0.1:8433   # for metrics, probes and the console
partitions: 4

cluster:
  name: demo
  # This list must be the same on the nodes that create the cluster. Later nodes use "join" instead.
  # The addresses are for traffic between nodes.
  # Nodes on different machines also need certificates; see docs/guides/security.md.
  nodes:
    - name: n1
      address: 127.0.0.1:5441
    - name: n2
      address: 127.0.0.1:5442
    - name: n3
      address: 127.0.0.1:5443
