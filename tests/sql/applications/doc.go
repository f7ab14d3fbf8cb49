// Package applications tests that third-party applications written for PostgreSQL run unmodified on ssmr. Each
// application creates its tables and is then exercised for a while, on a three-node cluster that loses a node during the
// test, or on a single node with -nodes 1. Applications that are not installed are skipped; .ci/install installs them.
//
// Of Kea, Icinga and Zabbix, only the schemas are tested: they are loaded, dumped, restored and compared with PostgreSQL.
package applications
