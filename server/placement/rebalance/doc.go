// Package rebalance runs the placement policies that move placement groups by themselves (placement.Rebalancer). Every
// node has a Loop, but only that of the oracle's leader is active.
//
//	loop := rebalance.New(rebalance.Dependencies{...})
//	go loop.Run(ctx)
//	rows := loop.Statuses() // ssmr.rebalancing
//
// Every few seconds, the loop fetches the new transaction samples and the traffic counters of all nodes. It then runs
// a round for each name of placement groups whose policy rebalances:
//
//  1. It looks up the location and the size of the groups that are busy or sampled.
//  2. It calls the policy, once for each region if the tables require regions.
//  3. It executes the moves in batches by destination, at the pace of the move budget.
//
// Placement groups with the policy hash are leveled instead: once a minute, one plan for all of their names evens out the
// load of the nodes that lead them. It needs only the traffic counters.
//
// The loop keeps its state only in memory. A new leader fetches the samples again, and an interrupted plan is not
// resumed: the policy sees the placement as it is, and plans again. DESIGN.md has the invariants and the bounds.
package rebalance
