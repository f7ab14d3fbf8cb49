package placement

import (
	"context"
	_ "embed"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

var (
	// Schema creates and fills the tables of the reference application, a multi-tenant schema as an ORM makes it.
	//go:embed testdata/schema.sql
	Schema string
	// Statements place the tables of Schema.
	//go:embed testdata/placement.sql
	Statements string
	// CompositeSchema has the same rows as Schema, with the tenant in every key.
	//go:embed testdata/composite.sql
	CompositeSchema string

	// TransactionScript and PageScript are the application's requests, as scripts for pgbench.
	//go:embed testdata/transaction.sql
	TransactionScript string
	//go:embed testdata/page.sql
	PageScript string
)

// The sizes of Schema. Projects are numbered from 1, in the order of their tenants, and tasks likewise.
const (
	Tenants           = 40
	ProjectsPerTenant = 5
	tasksPerProject   = 10
)

// Apply executes each statement of a script in its own transaction.
func Apply(ctx context.Context, conn *pgx.Conn, script string) error {
	for _, sql := range statementsOf(script) {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

// statementsOf splits a script at its semicolons. It drops comment lines and pgbench's commands.
func statementsOf(script string) (list []string) {
	var text strings.Builder
	for line := range strings.Lines(script) {
		if !strings.HasPrefix(line, "--") && !strings.HasPrefix(line, `\`) {
			text.WriteString(line)
		}
	}
	for sql := range strings.SplitSeq(text.String(), ";") {
		if sql = strings.TrimSpace(sql); sql != "" {
			list = append(list, sql)
		}
	}
	return list
}

// Transaction returns the statements of the reference transaction for a project, with a random task of that project.
func Transaction(project int) []string { return statementsOf(bind(TransactionScript, project)) }

// CompositeTransaction is like Transaction, for CompositeSchema.
func CompositeTransaction(project int) []string {
	tenant := strconv.Itoa(1 + (project-1)/ProjectsPerTenant)
	withTenant := strings.NewReplacer("WHERE ", "WHERE tenant_id = "+tenant+" AND ", "comment(", "comment(tenant_id,", "VALUES (", "VALUES ("+tenant+",")
	return statementsOf(bind(withTenant.Replace(TransactionScript), project))
}

func randomTask(project int) int {
	return (project-1)*tasksPerProject + 1 + testrand.Shared().IntN(tasksPerProject)
}

// bind replaces the variables of the transaction's script.
func bind(script string, project int) string {
	task := randomTask(project)
	return strings.NewReplacer(":p", strconv.Itoa(project), ":t", strconv.Itoa(task), ":s", strconv.Itoa(1+testrand.Shared().IntN(3))).Replace(script)
}

// Run executes statements one by one, as an application would.
func Run(ctx context.Context, conn *pgx.Conn, statements []string) error {
	for _, sql := range statements {
		if _, err := conn.PgConn().Exec(ctx, sql).ReadAll(); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

// RunPrepared executes a script for a random project. It uses prepared statements, with the variables as parameters.
func RunPrepared(ctx context.Context, conn *pgx.Conn, script string) error {
	project := 1 + testrand.Shared().IntN(Tenants*ProjectsPerTenant)
	args := pgx.NamedArgs{"p": project, "t": randomTask(project), "s": 1 + testrand.Shared().IntN(3)}
	for _, sql := range statementsOf(strings.ReplaceAll(script, ":", "@")) {
		if _, err := conn.Exec(ctx, sql, args); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

// SinglePartitionShare calls run, and returns the percentage of the transactions committed meanwhile that used one
// partition, including their reads.
func SinglePartitionShare(ctx context.Context, conn *pgx.Conn, run func() error) (float64, error) {
	const query = `SELECT sum(value) FILTER (WHERE name = 'transactions_one_partition'), sum(value) FROM ssmr.counters
		WHERE name IN ('transactions_one_partition', 'transactions_one_raft_group', 'transactions_several_raft_groups')`
	var singleBefore, allBefore, single, all int64
	if err := conn.QueryRow(ctx, query).Scan(&singleBefore, &allBefore); err != nil {
		return 0, err
	}
	if err := run(); err != nil {
		return 0, err
	}
	err := conn.QueryRow(ctx, query).Scan(&single, &all)
	return 100 * float64(single-singleBefore) / float64(max(all-allBefore, 1)), err
}
