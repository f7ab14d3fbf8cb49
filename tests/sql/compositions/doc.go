// Package compositions compares ssmr with PostgreSQL on the statements that package compose generates. Its tests need
// the build tag integration.
package compositions
