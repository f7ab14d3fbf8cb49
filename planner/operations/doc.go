// Package operations groups the packages that execute administrative statements and long-running work.
//
//	admin        administrative statements, and the monitoring of sessions and locks
//	advisor      SHOW PLACEMENT ADVICE
//	backups      BACKUP and RESTORE of databases and tenants, copies of template databases, and the contents of archives
//	jobs         the registry of jobs: ssmr.jobs, CANCEL JOB, and periodic and orphaned work
//	publication  replication commands, replication slots, and their streams in the format of pgoutput
//	rewrite      online changes of placement
package operations
