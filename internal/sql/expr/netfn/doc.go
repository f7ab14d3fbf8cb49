// Package netfn implements the functions and operators of inet, cidr and macaddr. Functions returns their definitions.
package netfn
