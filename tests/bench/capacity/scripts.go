package main

import (
	"context"
	"crypto/md5"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"regexp"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
)

// The sizes of a tenant in all scripts. Rows are numbered from 1, in the order of their parents.
const (
	usersPerTenant    = 5
	projectsPerTenant = 5
	tasksPerProject   = 10
	statuses          = 3
)

// scriptApplication sends the statements of a workload's files as prepared statements.
type scriptApplication struct {
	pools    []*pgxpool.Pool // by gateway
	requests map[string][]statement
	uuids    bool
}

// statement has a parameter in place of each variable, such as @task.
type statement struct {
	sql       string
	variables []string
}

var variable = regexp.MustCompile(`@\w+`)

func parameterize(sql string) (s statement) {
	s.sql = variable.ReplaceAllStringFunc(sql, func(name string) string {
		s.variables = append(s.variables, name[1:])
		return "$" + strconv.Itoa(len(s.variables))
	})
	return s
}

func installScripts(files ...string) func(c *cluster, tenants, connections int) application {
	return func(c *cluster, tenants, connections int) application {
		sections, err := readScripts(tenants, files)
		if err != nil {
			c.r.Fatal(err)
		}
		c.exec(sections["schema"]...)
		if c.system == citus {
			c.exec(sections["citus"]...)
		}
		a := &scriptApplication{requests: make(map[string][]statement), uuids: slices.Contains(files, "uuid")}
		for _, request := range []string{page, write} {
			for _, sql := range sections[request] {
				a.requests[request] = append(a.requests[request], parameterize(sql))
			}
		}
		for _, address := range c.gateways {
			pool, err := pgxpool.New(context.Background(), fmt.Sprint(dsn(address), "&pool_max_conns=", connections))
			if err != nil {
				c.r.Fatal(err)
			}
			c.r.Cleanup(pool.Close)
			a.pools = append(a.pools, pool)
		}
		return a
	}
}

// key returns the primary key of the row with the given index.
func (a *scriptApplication) key(index int) any {
	if a.uuids {
		return pgtype.UUID{Bytes: md5.Sum([]byte(strconv.Itoa(index + 1))), Valid: true}
	}
	return int64(index + 1)
}

func (a *scriptApplication) serve(request string, tenant, gateway int) error {
	ctx := context.Background()
	project := tenant*projectsPerTenant + mathrand.IntN(projectsPerTenant)
	newKey := pgtype.UUID{Valid: true}
	_, _ = rand.Read(newKey.Bytes[:]) // it never fails
	values := map[string]any{
		"tenant": a.key(tenant), "user": a.key(tenant*usersPerTenant + mathrand.IntN(usersPerTenant)), "project": a.key(project),
		"task": a.key(project*tasksPerProject + mathrand.IntN(tasksPerProject)), "status": int64(1 + mathrand.IntN(statuses)), "new": newKey,
	}
	conn, err := a.pools[gateway].Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	for _, s := range a.requests[request] {
		args := make([]any, len(s.variables))
		for i, name := range s.variables {
			args[i] = values[name]
		}
		tag, err := conn.Exec(ctx, s.sql, args...)
		if err != nil {
			return fmt.Errorf("%s: %w", s.sql, err)
		}
		if len(args) > 0 && tag.RowsAffected() == 0 {
			return fmt.Errorf("%s found no row for %v", s.sql, args)
		}
	}
	return nil
}
