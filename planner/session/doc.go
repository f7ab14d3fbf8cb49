// Package session groups the parts of an SQL session. Package planner connects them, and its comment gives their layers.
//
//	planning    finding or building a statement's plan
//	sqllog      the audit log and the statement logs
//	portals     portals and cursors
//	sessionobj  advisory locks, LISTEN, sequence values and temporary tables
//	copyio      the exchange of COPY data with the client
//	copydata    the text, CSV and binary formats of COPY
//	sessionenv  the client, the catalog, the roles, the search path and the settings
//	settings    the parameters of SET and SHOW
//	txnblock    the transaction block: its state machine, modes, savepoints and replay log
//	prepared    parsed and prepared statements
package session
