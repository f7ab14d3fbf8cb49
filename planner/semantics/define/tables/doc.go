// Package tables binds the DDL of tables, indexes and sequences, including the options for placement.
//
// A Builder builds a table descriptor from column and constraint definitions. An Alterer applies ALTER TABLE actions to a copy of an
// existing descriptor; applyAction has a case for each. The packages for triggers, row security policies and types change a table
// through an Alterer too.
//
// The storage key of a table (catalog.Table.PrimaryKey) identifies its rows. It is usually the declared primary key. A table without
// a usable primary key gets a hidden uuid column as its storage key, and any declared primary key is enforced by a unique index.
// Changing the storage key requires reinserting every row.
//
// # Adding an action of ALTER TABLE
//
// Declare its node in package ast, and parse it in dialect's parser.alterAction. Add its case to Alterer.applyAction, or to
// Alterer.alterColumn if it changes one column. Set Alterer.Changed, or the statement does nothing. Classify the node in
// tests/sql/pgcompare/code_classes_test.go. These functions have a default for other actions, so check that it suits yours:
//
//	actionPass                    the order of the actions of one statement
//	Alterer.repeats               whether the subtables get the action too
//	maySkipParent                 whether they get it even if their parent does not change
//	Alterer.checkKeepsSubtables   whether ONLY is allowed
//	Alterer.checkKeepsInherited   whether a subtable may differ from its parent
//	alterTarget                   whether views accept the action
//
// An action that changes stored values must also rebuild the indexes and recheck the foreign keys that read them, as Alterer.setType
// does. Alterer.RewriteColumn alone does neither.
package tables
