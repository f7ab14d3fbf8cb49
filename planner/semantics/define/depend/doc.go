// Package depend finds the objects that depend on an object, and lists them in messages as PostgreSQL does.
//
// The catalog stores no graph. Dependents derives the edges from a snapshot: it asks the catalog which tables and definitions use an
// OID, and then examines their parts. The package changes nothing. Packages tables and drop remove the objects that it finds.
package depend
