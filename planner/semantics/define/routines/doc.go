// Package routines binds the DDL of functions, procedures, aggregates and operators.
package routines
