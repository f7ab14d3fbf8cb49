// Package applications tests that third-party applications written for PostgreSQL run unmodified on ssmr. Each
// application creates its tables and is then exercised for a while, on six nodes with the default settings. Its
// node leads nothing, and another node is lost during the test. With -nodes 1, it runs on a single node.
// Some applications need the flag -all. Applications that are not installed are skipped; .ci/install
// installs them.
//
// TestTenants is a benchmark of placement for multi-tenant applications. Without flags, it runs in a short form.
//
// TestWork finds bad plans. It records the statements that an application sends to PostgreSQL, multiplies the application's
// rows, and compares the rows that both systems read. To add an application, list it in recordedApplications. With -timed-runs
// and -v, it also times the statements from every node, and logs those that exceed PostgreSQL's time most.
//
// Of Kea, Icinga and Zabbix, only the schemas are tested: they are loaded, dumped, restored and compared with PostgreSQL.
package applications
