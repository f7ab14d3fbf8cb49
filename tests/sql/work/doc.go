// Package work finds statements that cost far more than they should. Its tests need the build tag "integration".
//
// TestGeneratedStatements compares the rows that generated statements read with those that PostgreSQL reads, before and after
// the placement advice. TestSearches does the same for the indexes on hstore, ltree and ranges, and for exclusion constraints.
// TestGrowth doubles the size of statements, and finds those whose cost grows quadratically.
package work
