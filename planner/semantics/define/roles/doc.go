// Package roles binds the statements for roles, memberships, privileges and owners.
package roles
