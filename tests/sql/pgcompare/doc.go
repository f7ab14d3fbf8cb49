// Package pgcompare runs the same statements against ssmr and a real PostgreSQL and
// compares what a client sees.
package pgcompare
