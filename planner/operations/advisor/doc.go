// Package advisor computes the result of SHOW PLACEMENT ADVICE: the statements that make more of a database's
// transactions single-partition, and a prediction of their effect.
//
//	advice, err := advisor.Advise(ctx, advisor.Input{Catalog: snapshot, Samples: samples, ...})
//	for _, change := range advice.Changes {
//	    fmt.Println(change.Statement)
//	}
//
// With Input.Tenant, the advice follows from the schema, and needs neither samples nor Input.LookUp. Each Change also
// describes its table's place in the layout, for callers that do not use SQL.
//
// Advise depends only on its input, and starts no goroutine. DESIGN.md describes the search and the model that scores
// its candidates.
package advisor
