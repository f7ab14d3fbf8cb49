// Package prepared holds the parsed statements of a session.
//
// Every statement that a session runs is a Statement. The caller sets its text and declared parameter types, and package
// planning adds the syntax tree, the description and the plan. Fingerprinted separates a statement from its literals, so
// that similar statements can share a plan.
//
// A Set names the statements of Parse and PREPARE, and charges their memory to the session. Statements are
// reference-counted, because a portal may outlive the name: pair Store with Drop, and Retain with Release. A Set is not
// safe for concurrent use.
package prepared
