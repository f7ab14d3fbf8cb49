// Package castfn implements the casts that need a function. Casts maps a pair of type names to the implementation. The
// cast table of package expr decides in which contexts a cast is allowed.
package castfn
