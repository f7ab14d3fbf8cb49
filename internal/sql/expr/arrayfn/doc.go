// Package arrayfn implements the array functions and operators, and assignment to array elements and slices. Functions
// returns their definitions. Build and Slice implement array constructors and slices for package expr.
package arrayfn
