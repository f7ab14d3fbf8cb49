// Package mathfn implements arithmetic and the mathematical functions for integers, floats and numerics. Functions
// returns their definitions. The other exported names provide the same arithmetic to casts, aggregates and other
// families.
//
// Replicas must compute identical results on every platform and, for the operators in expr.BoundedCost, in every
// version.
package mathfn
