// Package privilege implements PostgreSQL-style privileges on catalog objects: sets of privileges, access control
// lists (ACLs), and the rules by which GRANT and REVOKE change them.
package privilege
