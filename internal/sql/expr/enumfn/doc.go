// Package enumfn implements the functions and operators of enum types. Functions returns their definitions.
package enumfn
