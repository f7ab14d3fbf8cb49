// Package imitations checks that docs/reference/imitations.md lists every part of PostgreSQL that ssmr only imitates.
//
// If a test here fails, ask whether an application could lose data or protection by trusting the new setting, function or
// column. If it could, implement the feature or reject it with 0A000. Otherwise add it to the page.
package imitations
