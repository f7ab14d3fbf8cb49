// Package workload describes which objects transactions access. Each node keeps a bounded sample of its transactions
// in memory. The view ssmr.crossings, the placement advisor and rebalancing policies all read these samples.
package workload
