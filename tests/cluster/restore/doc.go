// Package restore tests BACKUP and RESTORE on whole servers. The comparison of pg_dump's output has the build tag
// integration, and the other tests have the tag cluster. Package tests/fault restores backups of checked traffic.
package restore
