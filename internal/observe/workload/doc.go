// Package workload describes which objects transactions access. Each node keeps a bounded sample of its transactions
// in memory. The view ssmr.crossings, the placement advisor and rebalancing policies all read these samples.
//
//	sampler := workload.NewSampler(workload.Config{Node: name})
//	go sampler.Run(ctx)
//
//	if weight := sampler.Select(); weight > 0 { // when a transaction starts
//	    ...
//	    sampler.Add(&workload.Sample{Weight: weight, ...}) // when it has committed
//	}
//
//	samples, err := workload.Collect(ctx, nodes, workload.Query{MaxSamples: 1000})
//	summary := workload.Summarize(samples, catalog)
//
// # Sampling
//
// A Sampler selects every transaction up to a rate of 1,000 per second. Above that rate it selects each transaction
// with a probability of 1/n, and gives the sample the weight n. The decision is made before the transaction runs, so
// a sum of weights is an unbiased estimate of a number of transactions.
//
// The samples are kept in encoded form, in a queue of segments. The oldest segment is dropped when there are 65,536
// samples or 16 MiB, and when its samples are 15 minutes old. Samples hold keys, and are never written to disk.
//
// # Locality
//
// A transaction is single-partition if Sample.Partitions has one element. ScopeOf is the one definition of that, for
// the counters and the views. A Tally adds up shares, round trips and load, for both ssmr.locality and the advisor.
//
// # Traces
//
// A Tracer receives the same accesses for every transaction, together with the written values.
package workload
