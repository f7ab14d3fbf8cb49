// Package bitfn implements the functions and operators of the types bit and bit varying. Functions returns their
// definitions.
package bitfn
