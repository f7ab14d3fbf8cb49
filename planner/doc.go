// Package planner implements SQL sessions. It provides the interfaces of internal/sql/session to the protocol layer,
// and builds on the packages below it.
//
//	executor, err := execute.New(execute.Config{}, dependencies)
//	backend, err := planner.New(planner.Config{}, planner.Dependencies{
//		Executor: executor, Catalog: cache, Policies: registry,
//	})
//	server, err := pgwire.New(pgwire.Config{}, backend)
//
// A statement passes through the packages dialect (text to syntax tree), dml or define (syntax tree to plan) and execute
// (plan to rows).
//
// All sessions of a node share a plancache.Cache for SELECT, INSERT, UPDATE, DELETE and MOVE. The cache key is the
// statement text, the parameter types and the settings that affect how literals are parsed. Statements that have no
// parameters and differ only in their literals share one plan, in which parameters replace the literals (see
// prepared.Fingerprinted).
//
// A plan stays valid as long as the descriptor versions of its tables do not change. If a partition knows a newer
// version, the statement is replanned and restarted, which the client does not notice.
//
// # Directories
//
// Each directory has a doc.go that lists its packages.
//
//	syntax      the parser and the syntax tree
//	semantics   the resolution of names and types, for queries, DML and DDL
//	plans       logical and physical plans, the optimizer and the plan cache
//	execute     the executor
//	session     the parts of a session
//	routines    user-defined functions, procedures and triggers
//	sysviews    pg_catalog, information_schema and the views in schema ssmr
//	operations  administrative statements, backups, jobs and replication streams
//
// # Parts of a session
//
// This package has the session and the life of a statement. Session implements the protocol's calls and ends
// transactions, and statementRun executes and restarts one statement. The rest is in the packages below, whose types
// newSession connects. Each package imports only those on later lines, which tests/imports enforces. None of them sees the
// Session.
//
//	routines/calls, operations/admin
//	session/planning, session/sqllog
//	session/portals, session/sessionobj, session/copyio, operations/publication
//	session/sessionenv
//	session/txnblock
//	session/prepared
//
// They call upward through calls.Runner, portals.Run, sessionobj.InternalExecutor and callbacks. The parser, the binder and the
// executor are below all of them.
//
// # Prepared statements and portals
//
// Prepared statements and portals work as in PostgreSQL. PREPARE shares a namespace with the Parse message, and
// DECLARE shares one with the Bind message.
//
// A statement is planned without its parameter values. If that generic plan has assumptions (plan.Assumption), each
// execution evaluates them and runs the variant for their outcomes. The variants are in the node's plan cache.
//
// A portal holds a running query. Rows are pulled from it, so the query makes progress only while the client
// fetches. It shows the state that its transaction saw when the query began. A portal is closed when its
// transaction ends, or on rollback to an earlier savepoint. Only a SCROLL cursor can move backward; it buffers its
// rows for that purpose.
//
// Config limits the number of statements and portals, and their memory is charged to the session.
//
// # Transactions
//
// A transaction is explicit (from BEGIN to COMMIT) or implicit. An implicit transaction consists of the statements
// of a simple query, or of the statements executed up to a Sync. BEGIN and COMMIT among those statements split them
// as in PostgreSQL.
//
// An error rolls back an implicit transaction. After an error in an explicit transaction, every statement fails
// with 25P02, except for ROLLBACK TO and statements that end the transaction. Writes since the last savepoint are
// discarded immediately. If there is no savepoint, locks are released immediately too.
//
// The default isolation level is READ COMMITTED: each statement sees a consistent snapshot of the latest state, and
// the rows that it read are not validated later. READ UNCOMMITTED behaves the same. REPEATABLE READ is snapshot
// isolation, and SERIALIZABLE transactions are strictly serializable. SHOW transaction_isolation returns the level that the
// client requested.
//
// BEGIN sends nothing to the cluster. The session records serializable reads and buffers writes, and COMMIT is a
// single command that validates and writes (see package execute). A serializable READ ONLY transaction reads from
// one snapshot instead, and never conflicts. SELECT ... FOR UPDATE takes its locks immediately. A session releases
// its locks when it ends, for any reason.
//
// A statement that is alone in its implicit transaction runs as a single command, without a transaction object. So
// does a statement that reads no tables. The command is retried after a conflict, so the client never sees a
// conflict that a retry can resolve. If such a statement runs routines, it gets a transaction of its own, and commits
// it before it returns a row.
//
// If a multi-statement transaction hits a conflict, the session replays its statements, within limits on attempts
// and time. The transaction continues if the replay produces the results that the client has already received. That
// is the case for writes, and for reads of unchanged data. Otherwise the statement that detected the conflict, or
// COMMIT, fails with 40001. A transaction is not replayed if it uses cursors, SQL EXECUTE, currval or lastval,
// changes settings between statements, has more than 1024 statements, or has a statement that returns more than
// 10,000 rows.
//
// DDL, TRUNCATE, GRANT and role changes are transactional. The session sees its own uncommitted catalog changes
// (sessionenv.Catalog.Current), and other sessions see them after the commit. A transaction with catalog changes is not
// replayed.
//
// MOVE and changes to placement policies and partitions always run as standalone transactions, because the oracle
// executes them in many steps that are visible to other sessions. In an explicit transaction they fail with 25001.
// In an implicit transaction they are allowed: the preceding statements are committed first, and the following
// statements form a new transaction. The detail of a later error reports how many statements have taken effect.
// SHOW PLACEMENT HISTORY runs outside any transaction.
//
// Settings follow PostgreSQL. SET is undone if its transaction or savepoint is rolled back, and SET LOCAL lasts
// until the transaction ends. statement_timeout also applies to COMMIT. idle_in_transaction_session_timeout and
// idle_session_timeout close the connection. PREPARE TRANSACTION is rejected.
//
// # Effects of failed statements
//
// The SQLSTATE of an error shows whether the statement or transaction took effect:
//
//   - 40001: it did not take effect.
//   - 57P03: it did not take effect, because no quorum could be reached.
//   - 57014: it was canceled and did not take effect.
//   - 40003: the outcome is unknown. This includes a write or COMMIT that was in flight when it was canceled or
//     timed out.
//
// Objects that a failed MOVE has already moved are not moved back.
//
// # Settings
//
// SET, SHOW and RESET support the parameters that drivers use. These parameters are specific to ssmr or behave
// differently:
//
//	ssmr.read_consistency  strong (default), or stale to let any replica serve reads
//	ssmr.schema_placement  the placement of new schemas
//	ssmr.show_placement    off omits placement from the options of tables
//	ssmr.max_staleness     maximum age of a stale read (default 10 s)
//	ssmr.move_rate         maximum objects per second for MOVE; 0 means no limit
//	ssmr.ordered_sequences on treats every sequence as ordered
//	ssmr.delegation        auto, off or always: whether statements run on the node that has their rows
//	ssmr.direct_execution  whether short statements run directly on a replica of this node
//	ssmr.confine_code      on makes a superuser's statements call functions as the owner of their table
//	ssmr.tenant            the key of the only tenant whose rows statements see and write
//	ssmr.tenant_group      the name of the placement groups that are the tenants
//	ssmr.hint              text that is passed to placement policies
//	work_mem               memory for one sort, join, DISTINCT or GROUP BY (default 64 MB).
//	                       Config.MaxWorkMem caps it, and SET warns if the cap applies.
//	                       Data beyond the limit spills to Config.Disk.
//
// # Memory
//
// A session reserves memory from its client's account (session.Startup.Memory) before it allocates. This covers
// statement texts during planning and execution, prepared statements, portal values, transaction state and running
// executions. Closing the session releases all of it.
package planner
