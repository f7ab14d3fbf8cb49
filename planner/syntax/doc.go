// Package syntax groups the packages that turn SQL text into a syntax tree. They do not read the catalog.
//
//	ast             the syntax tree
//	dialect         the parser
//	dialect/lexer   the handwritten lexer for PostgreSQL's syntax
//	dialect/vitess  the only importer of the Vitess parser
package syntax
