// Package scaffold implements `ssmr-server plugin init`. It generates a Go module with a small working placement
// policy and its tests, as a starting point for a new policy.
//
//	result, err := scaffold.Write(ctx, scaffold.Config{Dir: "shop"})
package scaffold
