package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// response maps the names of a view's sections to their contents.
type response map[string]any

// view returns a handler that calls f with a session of the logged-in role.
func (c *Console) view(f func(*sqlSession) (response, error)) http.Handler {
	return c.endpoint(func(r *request) (any, error) {
		l, err := c.authorize(r)
		if err == nil {
			err = c.running.enter(r, r.catalog.RoleByID(l.role))
		}
		if err != nil {
			return nil, err
		}
		s, err := c.openSession(r, l)
		if err != nil {
			return nil, err
		}
		defer s.close()
		out, err := f(s)
		if err != nil {
			return nil, err
		}
		out["now"] = c.cfg.Now().UnixMilli() // the browser's clock may differ
		return out, nil
	})
}

// cluster must not wait for a majority, so it reads ssmr.allocator and the change log only if the oracle has a leader.
func (c *Console) cluster(s *sqlSession) (response, error) {
	groups, steps := s.query(`SELECT * FROM ssmr.raft_groups ORDER BY raft_group`), section{Rows: []json.RawMessage{}}
	changeLog, consumers := steps, steps
	var oracle map[string]any
	if len(groups.Rows) > 0 && format.Unmarshal(groups.Rows[0], &oracle) == nil && oracle["leader"] != nil {
		steps = s.query(`SELECT * FROM ssmr.allocator`)
		consumers = s.query(`SELECT kind, name, database, active, node, (extract(epoch FROM lag) * 1000)::float8 AS lag, held_back_by, lost_because
			FROM ssmr.change_log_consumers ORDER BY lost_because IS NULL, kind, name`)
	}
	if len(consumers.Rows) > 0 {
		changeLog = s.query(`SELECT bytes, max_bytes, limiting_node FROM ssmr.change_log`)
	}
	return response{
		"nodes":       s.query(`SELECT * FROM ssmr.nodes WHERE state <> 'removed' ORDER BY node`),
		"raft_groups": groups,
		"steps":       steps,
		"change_log":  changeLog,
		"consumers":   consumers,
		"partitions":  s.query(`SELECT * FROM ssmr.partitions ORDER BY partition`),
		"cluster":     s.query(`SELECT replication_factor, partitions, current_partitions, allocator FROM ssmr.cluster`),
		"archive":     s.query(`SELECT failures, error FROM ssmr.archive`),
		"traffic":     c.history.traffic(),
		"own":         c.history.nodeState(),
		"changes":     c.changes.latest(),
	}, nil
}

func (c *Console) placement(s *sqlSession) (response, error) {
	return response{
		"tables": s.query(`SELECT schema, name, key, placement, options, objects, bytes, objects_by_partition
			FROM ssmr.tables ORDER BY bytes DESC NULLS LAST, schema, name`),
		"databases": s.query(`SELECT * FROM ssmr.databases ORDER BY bytes DESC NULLS LAST, database LIMIT 100`),
		"jobs":      s.query(`SELECT * FROM ssmr.jobs WHERE kind IN ('rewrite', 'database move', 'group move', 'partition split') LIMIT 100`),
		"moves":     s.query(`SELECT * FROM ssmr.moves WHERE table_name IS NOT NULL ORDER BY finished IS NULL DESC, move DESC LIMIT 12`),
		"plugins":   s.query(`SELECT * FROM ssmr.policies WHERE kind = 'plugin' ORDER BY name, node`),
		"heat":      c.heatMap(s),
	}, nil
}

// heatMap returns the heat map as the session's role may see it.
func (c *Console) heatMap(s *sqlSession) any {
	// The database decides whether the role may monitor placement groups at all. EXPLAIN checks the privileges
	// without computing the view.
	if probe := s.query(`EXPLAIN SELECT 1 FROM ssmr.groups`); probe.Error != nil {
		return probe
	}
	snap := c.deps.Catalog()
	var database object.OID // the first database
	if d := snap.DatabaseNamed(s.login.database); d != nil {
		database = d.OID
	}
	snap = snap.ForDatabase(database)
	return c.history.heatMap(snap, snap.Actor(s.login.role))
}

// tenantMeasures lists the columns of ssmr.groups by which tenants can be sorted.
var tenantMeasures = []string{"total_exec_time", "total_delay_time", "commands_per_second", "rows_read", "rows_written", "objects", "bytes"}

// tenants gets its totals from window functions, because ssmr.groups is too expensive to compute twice.
func tenants(s *sqlSession) (response, error) {
	var search struct {
		Order string `json:"order"`
		Key   string `json:"key"` // a part of the key
	}
	if err := s.request.decode(&search); err != nil {
		return nil, err
	}
	if !slices.Contains(tenantMeasures, search.Order) || strings.ContainsRune(search.Key, 0) {
		return nil, pgerror.New(pgerror.ProtocolViolation, "order must be one of %s, and key must have no zero bytes", strings.Join(tenantMeasures, ", "))
	}
	rows := s.query(fmt.Sprintf(`SELECT schema, name, key, partition, pinned, size_limit, rate_limit, %s, count(*) OVER () AS tenants,
			(sum(%s) OVER ())::float8 AS total, (sum(objects) OVER ())::float8 AS all_objects, (sum(bytes) OVER ())::float8 AS all_bytes
		FROM ssmr.groups WHERE strpos(coalesce(key, ''), %s) > 0 ORDER BY %[2]s DESC NULLS LAST, bytes DESC, key LIMIT 100`,
		strings.Join(tenantMeasures, ", "), search.Order, sqlquote.Literal(search.Key)))
	return response{"tenants": rows, "order": search.Order, "key": search.Key}, nil
}

func locality(s *sqlSession) (response, error) {
	return response{
		"locality":  s.query(`SELECT * FROM ssmr.locality`),
		"crossings": s.query(`SELECT * FROM ssmr.crossings ORDER BY crossings DESC, query, table_name, cause, name LIMIT 15`),
	}, nil
}

func advice(s *sqlSession) (response, error) {
	return response{"advice": s.queryWithin(adviceTimeout, `SHOW PLACEMENT ADVICE`)}, nil
}

func activity(s *sqlSession) (response, error) {
	const statements = `SELECT query, role, calls, total_exec_time, mean_exec_time, max_exec_time, rows, rows_read_per_row, partitions
		FROM ssmr.statements WHERE queryid IS NOT NULL`
	return response{
		"statements":              s.query(statements + ` ORDER BY total_exec_time DESC LIMIT 20`),
		"statements_by_rows_read": s.query(statements + ` ORDER BY rows_read_per_row DESC, total_exec_time DESC LIMIT 20`),
		"sessions": s.query(`SELECT pid, usename, datname, application_name, host(client_addr) AS client, state, state_change, query
			FROM pg_stat_activity WHERE pid <> pg_backend_pid() ORDER BY state = 'idle', state_change, pid LIMIT 100`),
		"waits": s.query(`SELECT w.*, pg_blocking_pids(w.pid) AS blockers FROM (
				SELECT l.pid, l.locktype, l.mode, l.virtualtransaction AS transaction, c.relname AS table_name
				FROM pg_locks l LEFT JOIN pg_class c ON c.oid = l.relation
				WHERE l.locktype = 'tuple' OR NOT l.granted AND l.locktype <> 'transactionid' ORDER BY l.pid LIMIT 50) w`),
		// A statement outside a transaction block has no PID in pg_locks, so its blockers are found by the key.
		"awaited_keys": s.query(`SELECT DISTINCT w.transaction, w.table_name, w.key, p.pid AS holder
			FROM (SELECT * FROM ssmr.locks WHERE NOT granted AND key IS NOT NULL LIMIT 200) w
			LEFT JOIN ssmr.locks h ON h.granted AND h.schema = w.schema AND h.table_name = w.table_name AND h.key = w.key
			LEFT JOIN pg_locks p ON p.virtualtransaction = h.transaction`),
		"short_queries": s.query(`SELECT name, value FROM ssmr.counters
			WHERE name IN ('direct_requests', 'programs_run', 'programs_declined', 'statements_delegated', 'statements_queued')`),
		"jobs":    s.query(`SELECT * FROM ssmr.jobs LIMIT 100`),
		"archive": s.query(`SELECT node, restorable_from, restorable_until, (extract(epoch FROM lag) * 1000)::float8 AS lag, failures, error FROM ssmr.archive`),
	}, nil
}

// keySearch is the body of a request to locate a row or a placement group.
type keySearch struct {
	Schema string `json:"schema"`
	Table  string `json:"table"`
	Key    []struct {
		Column string `json:"column"`
		Value  string `json:"value"`
	} `json:"key"`
}

func locate(s *sqlSession) (response, error) {
	var search keySearch
	if err := s.request.decode(&search); err != nil {
		return nil, err
	}
	var conditions []string
	for _, k := range search.Key {
		conditions = append(conditions, sqlquote.Ident(k.Column)+" = "+sqlquote.Literal(k.Value))
	}
	target := sqlquote.Ident(search.Schema) + "." + sqlquote.Ident(search.Table) + " WHERE " + strings.Join(conditions, " AND ")
	if len(conditions) == 0 || strings.ContainsRune(target, 0) {
		return nil, pgerror.New(pgerror.ProtocolViolation, "key must have at least one column, and no zero bytes")
	}
	history := s.query("SHOW PLACEMENT HISTORY FOR " + target)
	if history.Error != nil { // the condition may not be a key, so do not scan for it
		return response{"history": history}, nil
	}
	// Static placement gives a partition even for a key that has no rows.
	return response{"history": history, "found": s.query("SELECT _partition AS partition FROM " + target + " LIMIT 1")}, nil
}
