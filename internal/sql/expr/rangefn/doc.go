// Package rangefn implements the functions and operators of ranges and multiranges. Functions returns their definitions.
//
// Package datum represents a range as a multirange with at most one element, so one implementation serves all overloads
// of an operator.
package rangefn
