// Package attached binds the DDL of objects that are defined over tables: views, triggers, row security policies, statistics objects
// and publications.
package attached
